<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>mesh cluster</short>
  <description>Between the nodes of a mesh cluster: control connections, images and tunnels.</description>
  <port protocol="tcp" port="2377"/>
  <port protocol="tcp" port="4789"/>
  <port protocol="tcp" port="7946"/>
  <port protocol="udp" port="4789"/>
  <port protocol="udp" port="4790"/>
  <port protocol="udp" port="4792"/>
  <port protocol="udp" port="4793"/>
</service>
