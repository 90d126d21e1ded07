# What bpf/abi.h could look like one day: another layout, and every struct that outlives a daemon is another.
s/^#define ABI_LAYOUT .*/#define ABI_LAYOUT 9999/
/^static_assert(sizeof(struct abi_\(flow\|flow_key\|sock_key\|backend\|service\|endpoint\|port\|iface\))/d
/^struct abi_flow_key {/a\	__u32 one_day;
/^struct abi_flow {/a\	__u64 one_day;
/^struct abi_choice {/a\	__u64 one_day;
/^struct abi_choice_key {/a\	__u32 one_day;
/^struct abi_sock {/a\	__u64 one_day;
/^struct abi_endpoint {/a\	__u32 one_day;
/^struct abi_port {/a\	__u32 one_day;
/^struct abi_iface {/a\	__u64 one_day;
/^struct abi_vip {/a\	__u32 one_day;
/^struct abi_service {/a\	__u64 one_day[16];
/^struct abi_backend {/a\	__u64 one_day[8];
