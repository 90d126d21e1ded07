# Each member gets this file with its slot and the password filled in.
scope: pg
name: db-{{.Task.Slot}}

etcd3:
  hosts: etcd-1:2379,etcd-2:2379,etcd-3:2379

restapi:
  listen: 0.0.0.0:8008
  connect_address: db-{{.Task.Slot}}:8008
  authentication:
    username: patroni
    password: &password |-
      {{secret "db-password"}}

postgresql:
  listen: 0.0.0.0:5432
  connect_address: db-{{.Task.Slot}}:5432
  data_dir: /data/postgres
  pgpass: /tmp/pgpass
  use_unix_socket: true
  parameters: {unix_socket_directories: /tmp}
  basebackup: {checkpoint: fast}
  authentication:
    superuser: {username: postgres, password: *password}
    replication: {username: replicator, password: *password}
  pg_hba:
    - local all all peer
    - host all all all scram-sha-256
    - host replication replicator all scram-sha-256

# Patroni reads this section only when it creates the database. Later, use `patronictl edit-config`.
bootstrap:
  initdb: [data-checksums]
  dcs:
    synchronous_mode: true
    synchronous_mode_strict: true
    ttl: 20
    loop_wait: 2
    retry_timeout: 9
    postgresql:
      use_pg_rewind: true
      parameters: {wal_keep_size: 1GB}
