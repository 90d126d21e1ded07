# Each task of web has a cache of its own, which it reaches at localhost:6379, and a helper that sends what web leaves
# in a volume. With mesh.strategy the pods run on several nodes, and each node has its own spool.
services:
  web:
    image: registry.example/shop:7
    depends_on: [cache]
    ports: ["8080:8000"]
    volumes: ["spool:/spool"]
    deploy:
      replicas: 3
      labels:
        mesh.pod: shop
        mesh.strategy: spread
  cache:
    image: redis:8
    deploy:
      replicas: 3
      labels:
        mesh.pod: shop
  mail:
    image: registry.example/mail:2
    volumes: ["spool:/spool"]
    deploy:
      replicas: 3
      labels:
        mesh.pod: shop
        mesh.strategy: spread
volumes:
  spool:
