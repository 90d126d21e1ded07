# stack.yml
services:
  db:
    image: patroni:1
    command: patroni /patroni.yml
    init: true
    hostname: db-{{.Task.Slot}}
    networks: [default, etcd]
    volumes: ["db:/data"]
    configs: [patroni.yml]
    secrets: [db-password]
    stop_grace_period: 1m
    healthcheck:
      test: psql -Atc "SELECT NOT pg_is_in_recovery() OR 'streaming' IN (SELECT status FROM pg_stat_wal_receiver)" | grep -x t
      interval: 10s
      retries: 60
      start_period: 24h
    deploy:
      replicas: 3
      labels:
        mesh.stateful: "true"
        mesh.ready: busybox wget -qO /dev/null http://127.0.0.1:8008/primary
        mesh.ready.interval: 1s

  etcd:
    image: patroni:1
    command: etcd --data-dir /data/etcd --auto-compaction-retention 1h --pre-vote
    hostname: etcd-{{.Task.Slot}}
    networks: [etcd]
    volumes: ["etcd:/data"]
    environment:
      ETCD_NAME: etcd-{{.Task.Slot}}
      ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
      ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd-{{.Task.Slot}}:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd-{{.Task.Slot}}:2380
      ETCD_INITIAL_CLUSTER: etcd-1=http://etcd-1:2380,etcd-2=http://etcd-2:2380,etcd-3=http://etcd-3:2380
    healthcheck:
      test: etcdctl endpoint health
      interval: 10s
      retries: 60
    deploy:
      replicas: 3
      labels:
        mesh.stateful: "true"

networks:
  etcd: {internal: true}

volumes:
  db: {name: "pg_db-{{.Task.Slot}}"}
  etcd: {name: "pg_etcd-{{.Task.Slot}}"}

configs:
  patroni.yml: {file: ./patroni.yml, template_driver: golang}

secrets:
  db-password: {external: true}
