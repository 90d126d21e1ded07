# SPDX-License-Identifier: GPL-2.0-or-later
# Installing on this machine, the Debian package, and the archive for other distributions.
PACKAGE   := control/meshd/package
UNITS     ?= $(PREFIX)/lib/systemd/system
# oh-my-zsh exports this name, so only an argument of make changes it.
ZSH       := $(PREFIX)/share/zsh/site-functions
FIREWALLD ?= /etc/firewalld/services
# Who made the package: name and address as in DEBFULLNAME and DEBEMAIL.
MAINTAINER = $(or $(DEBFULLNAME),mesh) <$(or $(DEBEMAIL),meshd@localhost)>

.PHONY: man install install-files uninstall deb tarball
man: all ## manual pages and reference.md, from the tables that --help prints, into build/man/
	$(Q)mkdir -p $(B)/man && $(EMULATOR) $(B)/meshctl __man $(B)/man && $(EMULATOR) $(B)/meshd --manual-page >$(B)/man/meshd.8
	$(Q)$(PACKAGE)/reference.sh $(B) >$(B)/man/reference.md

# What `meshctl machine` compares with a machine before it sends a package (cli/machine/describe.sh).
built_for = echo "release $(VERSION)"; echo "arch $(MACHINE)"; getconf GNU_LIBC_VERSION | sed 's/^glibc/libc/'; \
	  [ ! -r /etc/os-release ] || (. /etc/os-release; echo "distribution $$ID $$VERSION_ID")
# Only copies files, below DESTDIR. CHANGELOG.md moves into the manual, so the links between them lose one step.
install-files: man images
	$(Q)d=$(DESTDIR)$(PREFIX); \
	install -Dm 755 -t $$d/bin $(B)/meshd $(B)/meshctl; \
	install -Dm 755 -t $$d/libexec/mesh $(B)/mesh-shim $(B)/mesh-registry $(MACHINE_DRIVERS); \
	install -Dm 644 -t $$d/share/man/man1 $(B)/man/*.1; \
	install -Dm 644 -t $$d/share/man/man8 $(B)/man/*.8; \
	install -Dm 644 -t $$d/share/doc/meshd docs/*.md docs/*.json docs/*.yml $(B)/man/reference.md; \
	for more in $$(find docs/*/ -type f); do install -Dm 644 $$more $$d/share/doc/meshd/$${more#docs/}; done; \
	install -m 644 CHANGELOG.md $$d/share/doc/meshd; \
	sed -i 's,](docs/,](,g' $$d/share/doc/meshd/CHANGELOG.md; \
	find $$d/share/doc/meshd -name '*.md' -exec sed -i 's,\.\./CHANGELOG\.md,CHANGELOG.md,g' {} +; \
	install -d $$d/share/bash-completion/completions $$d/share/fish/vendor_completions.d $(DESTDIR)$(ZSH) $(DESTDIR)$(UNITS) $(DESTDIR)/etc/mesh; \
	$(EMULATOR) $(B)/meshctl completion bash >$$d/share/bash-completion/completions/meshctl; \
	$(EMULATOR) $(B)/meshctl completion fish >$$d/share/fish/vendor_completions.d/meshctl.fish; \
	$(EMULATOR) $(B)/meshctl completion zsh >$(DESTDIR)$(ZSH)/_meshctl; \
	$(EMULATOR) $(B)/meshd --config-example >$(DESTDIR)/etc/mesh/meshd.conf; \
	sed 's,@BIN@,$(PREFIX)/bin,' $(PACKAGE)/meshd.service >$(DESTDIR)$(UNITS)/meshd.service; \
	install -m 644 $(PACKAGE)/meshd.socket $(PACKAGE)/meshd-shutdown.service $(DESTDIR)$(UNITS); \
	install -Dm 644 $(PACKAGE)/mount.conf $(DESTDIR)$(UNITS)/mount.d/meshd.conf; \
	install -Dm 755 -t $$d/share/mesh tests/demo.sh; \
	{ $(built_for); } >$$d/share/mesh/built-for; \
	install -Dm 644 -t $$d/share/mesh/demo tests/demo/shop.yml; \
	gzip -9nc $(B)/images/mesh-demo.tar >$$d/share/mesh/mesh-demo.tar.gz; \
	install -Dm 644 $(PACKAGE)/ufw $(DESTDIR)/etc/ufw/applications.d/mesh; \
	install -Dm 644 $(PACKAGE)/firewalld.xml $(DESTDIR)$(FIREWALLD)/mesh.xml

# With DESTDIR only the files, for those who make packages.
STAGE := $(B)/install
install: ## install on this machine, below PREFIX (/usr/local), and say which packages are missing
	$(Q)$(if $(DESTDIR),,tests/deps.sh demo)
	$(THEN) $(if $(DESTDIR),install-files,run-install)
run-install:
	$(Q)rm -rf $(STAGE)
	$(THEN) install-files DESTDIR=$(abspath $(STAGE))/root
	$(Q)MESH_INSTALL_PREFIX=$(PREFIX) MESH_INSTALL_ROOT=$(abspath $(STAGE))/root $(PACKAGE)/install.sh
uninstall: ## remove what make install has installed; containers and data stay (PURGE=1: remove these, too)
	$(Q)MESH_INSTALL_PREFIX=$(PREFIX) $(PACKAGE)/install.sh --uninstall $(if $(PURGE),--purge)

# With ARCH=arm64 or DEBIAN=13, a target is made in a root of its own unless this machine is such a one.
THIS_ARCH   := $(subst x86_64,amd64,$(subst aarch64,arm64,$(shell uname -m)))
THIS_DEBIAN := $(shell . /etc/os-release 2>/dev/null && [ "$$ID" = debian ] && echo "$$VERSION_ID")
ARCH        := $(THIS_ARCH)
DEBIAN      := $(THIS_DEBIAN)
ELSEWHERE   := $(filter-out $(THIS_DEBIAN)-$(THIS_ARCH),$(DEBIAN)-$(ARCH))
ROOTS       ?= build/distros
roots_need = tests/deps.sh only debootstrap debian-archive-keyring iproute2 python3
in_root = $(roots_need) && /usr/bin/python3 -B tests/distros/build.py --cache $(ROOTS) --debian $(or $(DEBIAN),12) --arch $(1) $(2)

.PHONY: check-arm64 check-distros check-emulated run-check-emulated
check-distros: ## every command of the README on fresh Debian 12 and 13, then reboots, a purge and a recovery (DEBIAN=13: one; CHECK=unit or none narrows its make check)
	$(Q)$(roots_need)
	$(Q)tests/deps.sh only dnsmasq-base e2fsprogs
	$(Q)/usr/bin/python3 -B tests/distros/check.py --cache $(ROOTS) --check='$(CHECK)' $(if $(filter command line,$(origin DEBIAN)),--debian $(DEBIAN))
check-arm64: ## the unit ring built for arm64, under qemu-user
	$(Q)$(call in_root,arm64,check-emulated)
check-emulated:
	$(Q)$(if $(CROSS),$(build_deps),tests/deps.sh)
	$(THEN) run-check-emulated
run-check-emulated: all images unit-programs
	$(Q)$(if $(EMULATOR),tests/distros/emulate.sh $(EMULATOR) $(B))
	$(Q)$(if $(EMULATOR),MESH_EMULATED=1) /usr/bin/python3 tests/run.py --build $(B)$(if $(EMULATOR),/emulated) $(CHECK) unit

ifneq ($(ELSEWHERE),)
deb tarball:
	$(Q)$(call in_root,$(ARCH),$@)
else
deb: ## a Debian package, build/meshd_VERSION_ARCH.deb (ARCH=arm64, DEBIAN=13: for other machines)
	$(Q)$(build_deps)
	$(Q)tests/deps.sh only build-essential debhelper
	$(THEN) run-deb
tarball: ## build/mesh-VERSION-ARCH.tar.gz with install.sh, for other distributions (ARCH, DEBIAN as for deb)
	$(Q)$(build_deps)
	$(Q)tests/deps.sh only patchelf
	$(THEN) run-tarball
endif

# The archive brings the libraries, but not the C library: it runs where that has the newest symbol that its files need.
TARBALL := mesh-$(VERSION)-$(MACHINE)
LDD := $(if $(EMULATOR),$(EMULATOR) $(wildcard /usr/lib/$(MULTIARCH)/ld-linux*) --list,ldd)
run-tarball: man
	$(Q)rm -rf build/tarball build/mesh-*.tar.gz
	$(THEN) install-files DESTDIR=$(CURDIR)/build/tarball/$(TARBALL)/root PREFIX=/usr/local
	$(Q)cd build/tarball/$(TARBALL) && cp $(CURDIR)/$(PACKAGE)/install.sh $(CURDIR)/LICENSE . && cd root/usr/local && mkdir -p lib/mesh && \
	  for f in bin/* libexec/mesh/mesh-registry; do $(LDD) $$f; done | awk '$$2 == "=>" && $$1 !~ /^lib(c|m|resolv)\.so|ld-linux/ { print $$3 }' | sort -u | xargs cp -L -t lib/mesh && \
	  $(TOOL_PREFIX)strip bin/* libexec/mesh/mesh-shim libexec/mesh/mesh-registry && patchelf --force-rpath --set-rpath '$$ORIGIN/../lib/mesh' bin/* && \
	  patchelf --force-rpath --set-rpath '$$ORIGIN/../../lib/mesh' libexec/mesh/mesh-registry && \
	  libc=$$($(TOOL_PREFIX)objdump -p bin/* libexec/mesh/mesh-registry lib/mesh/* | sed -n 's/GLIBC_ABI_DT_RELR/GLIBC_2.36/; s/.* GLIBC_\([0-9.]*\)$$/\1/p' | sort -V | tail -n 1) && \
	  [ "$$libc" ] && sed -i "s/^libc .*/libc $$libc/" share/mesh/built-for
	$(Q)tar -C build/tarball --owner=0 --group=0 -czf build/$(TARBALL).tar.gz $(TARBALL) && ls build/$(TARBALL).tar.gz

DEB := build/deb/meshd-$(VERSION)
run-deb: man
	$(Q)rm -rf build/deb; mkdir -p $(DEB); cp -r $(PACKAGE)/debian $(DEB)
	$(Q)sed -i 's|@MAINTAINER@|$(MAINTAINER)|; s|@BUILT_USING@|'"$$(dpkg-query -W -f '$${source:Package} (= $${source:Version}), ' busybox-static libgmp-dev libjs-codemirror libpcre2-dev libseccomp-dev nettle-dev node-xterm)"'|; s|, $$||' $(DEB)/debian/control
	$(Q)printf 'meshd (%s) unstable; urgency=medium\n\n  * Release %s.\n\n -- %s  %s\n' $(VERSION) $(file <VERSION) '$(MAINTAINER)' \
	  "$$(date -R -r $(B)/version)" >$(DEB)/debian/changelog
	$(Q)cd $(DEB) && MESH_SOURCE=$(CURDIR) MESH_BUILD=$(abspath $(B)) dpkg-buildpackage $(if $(CROSS),-a $(CROSS)) -b -us -uc >../log 2>&1 || { tail -n 30 ../log; exit 1; }
	$(Q)rm -f build/meshd_*.deb; mv build/deb/meshd_$(VERSION)_*.deb build/ && ls build/meshd_$(VERSION)_*.deb
# What the tests upgrade: the release before, with its level of the stored state, maps of another layout, and units below /lib.
run-deb-before: run-deb $(B)/before/packaged
	$(Q)rm -rf build/deb/before && dpkg-deb -R build/meshd_$(VERSION)_*.deb build/deb/before
	$(Q)sed -i 's/^Version: .*/&~before/' build/deb/before/DEBIAN/control && install $(B)/before/packaged build/deb/before/usr/bin/meshd
	$(Q)cd build/deb/before && if [ -d usr/lib/systemd ]; then mkdir lib && mv usr/lib/systemd lib/ && sed -i 's, usr/lib/systemd, lib/systemd,' DEBIAN/md5sums; fi
	$(Q)dpkg-deb --root-owner-group -Zgzip -z1 -b build/deb/before build/deb/before.deb >/dev/null
