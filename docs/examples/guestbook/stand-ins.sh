#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# A lab reaches no registry. This script loads stand-ins for the images postgres:17 and python:3.13, made of this
# machine's Debian packages, whatever their versions. They can do only what the guestbook needs.
set -eu
dpkg -s postgresql python3-pip python3-psycopg2 gunicorn busybox-static >/dev/null
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
umask 022
cd "$work"

# begin PATH...: makes a root with busybox, these files and folders, and the libraries that they need.
begin() {
	rm -rf root
	mkdir -p root/bin root/etc root/root
	mkdir -m 1777 root/tmp
	cp /bin/busybox root/bin/
	for name in $(busybox --list); do [ -e "root/bin/$name" ] || ln -s busybox "root/bin/$name"; done
	printf '%s\n' root:x:0:0::/root:/bin/sh postgres:x:999:999::/tmp:/bin/sh nobody:x:65534:65534::/:/bin/sh >root/etc/passwd
	printf '%s\n' root:x:0: postgres:x:999: nogroup:x:65534: >root/etc/group
	find "$@" -type f \( -name '*.so' -o -perm -100 \) -exec ldd {} + 2>/dev/null | grep -o '/[^ ]* (' | tr -d ' (' | sort -u >libraries
	# Only the cache leads to libraries outside the standard folders.
	tar -chPf - -T libraries --exclude EXTERNALLY-MANAGED --exclude 'config-3*' /etc/ld.so.cache "$@" | tar -xf - -C root 2>/dev/null
}

# load NAME CONFIG: loads the root as an image.
load() {
	tar -cf layer.tar -C root .
	now=$(date -u +%FT%TZ)
	cat >config.json <<-END
		{"architecture": "$(dpkg --print-architecture)", "os": "linux", "created": "$now", "config": {$2}, "history": [{"created": "$now"}],
		"rootfs": {"type": "layers", "diff_ids": ["sha256:$(sha256sum layer.tar | cut -d' ' -f1)"]}}
	END
	printf '[{"Config":"config.json","RepoTags":["%s"],"Layers":["layer.tar"]}]' "$1" >manifest.json
	tar -cf - manifest.json config.json layer.tar | meshctl load
}

pg=$(find /usr/lib/postgresql -mindepth 1 -maxdepth 1 | sort -V | tail -n 1)
begin "$pg/bin/postgres" "$pg/bin/initdb" "$pg/bin/pg_isready" "$pg/bin/psql" "$pg/lib/plpgsql.so" "$pg/lib/dict_snowball.so" \
	"/usr/share/postgresql/${pg##*/}/" /usr/share/zoneinfo/UTC
mkdir -p root/var/lib/postgresql/data root/var/run/postgresql
cat >root/bin/start <<'END'
#!/bin/sh -e
chown postgres "$PGDATA" /var/run/postgresql
chmod 700 "$PGDATA"
if [ ! -e "$PGDATA/PG_VERSION" ]; then
	su postgres -c "$PGBIN/initdb -E UTF8 --auth-local trust --auth-host scram-sha-256 --pwfile $POSTGRES_PASSWORD_FILE"
	echo 'host all all all scram-sha-256' >>"$PGDATA/pg_hba.conf"
fi
exec su postgres -c "exec $PGBIN/postgres -h '*' -c jit=off"
END
chmod +x root/bin/start
load postgres:17 '"Cmd":["start"],"StopSignal":"SIGINT","Volumes":{"/var/lib/postgresql/data":{}},
	"Env":["PATH=/bin:'"$pg"'/bin","PGBIN='"$pg"'/bin","PGDATA=/var/lib/postgresql/data"]'

# shellcheck disable=SC2046 # the paths have no spaces
begin "$(readlink -f /usr/bin/python3)" /usr/bin/pip "/usr/lib/$(readlink /usr/bin/python3)" \
	$(find /usr/lib/python3/dist-packages -maxdepth 1 | grep -E '/(pip|gunicorn|psycopg2|pkg_resources|packaging)(-|$)')
ln -s "$(readlink /usr/bin/python3)" root/usr/bin/python3
load python:3.13 '"Env":["PATH=/bin:/usr/bin"]'
