FROM debian:12
RUN apt-get update && apt-get install -y --no-install-recommends postgresql patroni python3-etcd etcd-server etcd-client busybox-static
RUN ln -s /usr/lib/postgresql/*/bin /usr/lib/postgresql/bin && install -d -o postgres -g postgres /data
# Patroni 3.0.2 accepts stale reads from etcd. This makes it ask a quorum.
RUN sed -i "s/\['serializable'\] = True/['serializable'] = False/" /usr/lib/python3/dist-packages/patroni/dcs/etcd3.py
ENV PATH=/usr/lib/postgresql/bin:$PATH PGHOST=/tmp PATRONICTL_CONFIG_FILE=/patroni.yml LANG=C.UTF-8
USER postgres
