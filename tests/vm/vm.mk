# SPDX-License-Identifier: GPL-2.0-or-later
.PHONY: vm-deps check-vm run-check-vm
# Only what the guest needs; where it cannot be had, tests/vm/boot.sh says so and skips.
vm-deps:
	$(Q)tests/deps.sh only qemu-system-x86 kmod cpio busybox-static || echo "qemu, kmod or cpio cannot be installed here"
check-vm: deps vm-deps ## on Debian's stock kernel in qemu, a guest for each of VM_PARTS; VM_TESTS=all or a pytest word for more (skips where qemu is missing)
	$(THEN) run-check-vm
run-check-vm: live-programs $(filter $(B)/tests/bpf/%,$(TESTS)) run-deb-before
	$(Q)tests/vm/check.sh $(B) $(VM_SECONDS)
