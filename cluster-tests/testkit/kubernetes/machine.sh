#!/usr/bin/env bash
# Machine number MACHINE: containerd with the image archives in IMAGES, a kubelet and kube-proxy.
# Creates the file `network`, and then waits for its interface. control-plane.sh explains the addresses.
# shellcheck source=isolate.sh
. "$(dirname "$0")/isolate.sh"
: "${MACHINE:?}" "${IMAGES:?}"

for folder in lib log cache; do
    mkdir "$folder"
    mount --bind "$folder" "/var/$folder"
done
# The kubelet wants these host-wide values. It is shown private files, and protectKernelDefaults forbids it to write any.
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    file=$(mktemp -p /run)
    echo "${setting#*=}" > "$file"
    mount --bind "$file" "/proc/sys/${setting%=*}"
done
mount --make-rshared /
# The legacy tables also work on kernels without NAT in nftables.
mkdir /run/bin /run/cni
for name in ip{,6}tables{,-save,-restore}; do ln -s "$(command -v xtables-legacy-multi)" "/run/bin/$name"; done

touch network
until ip link set eth0 up 2> /dev/null; do sleep 0.1; done
ip address add "10.200.0.1$MACHINE/24" dev eth0
ip route add 10.96.0.0/16 dev eth0
for other in {1..9}; do [ "$other" = "$MACHINE" ] || ip route add "10.244.$other.0/24" via "10.200.0.1$other"; done
ip route add unreachable "10.244.$MACHINE.0/24"
echo 1 > /proc/sys/net/ipv4/ip_forward
cat > /run/cni/pods.conflist << END
{"cniVersion": "0.4.0", "name": "pods", "plugins": [
    {"type": "ptp", "ipam": {"type": "host-local", "subnet": "10.244.$MACHINE.0/24", "routes": [{"dst": "10.0.0.0/8"}]}}]}
END

# restrict_oom_score_adj: no pod is better protected from the OOM killer than the host's other processes.
cat > containerd.toml << END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
restrict_oom_score_adj = true
cni = { bin_dir = "/usr/lib/cni", conf_dir = "/run/cni" }
END
daemon containerd --config containerd.toml
until ctr version &> /dev/null; do sleep 0.2; done
IFS=: read -ra archives <<< "$IMAGES"
for archive in "${archives[@]}"; do ctr --namespace k8s.io images import "$archive"; done

cat > kubelet.yaml << END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: { anonymous: { enabled: true }, webhook: { enabled: false } }
authorization: { mode: AlwaysAllow }
clusterDNS: [10.200.0.1]
clusterDomain: cluster.local
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
evictionHard: { memory.available: "0%" }
failCgroupV1: false
failSwapOn: false
imageGCHighThresholdPercent: 100
maxOpenFiles: $(ulimit -Hn)
oomScoreAdj: 0
protectKernelDefaults: true
resolvConf: ""
volumePluginDir: /var/lib/plugins
END
until [ -e ../control/ready ]; do sleep 0.2; done
daemon kubelet --config kubelet.yaml --kubeconfig "$KUBECONFIG" --node-ip "10.200.0.1$MACHINE" \
    --node-labels "topology.kubernetes.io/zone=zone$MACHINE"
# The zeros keep kube-proxy from changing the host's connection table.
daemon kube-proxy --kubeconfig "$KUBECONFIG" --cluster-cidr 10.244.0.0/16 --oom-score-adj 0 --conntrack-max-per-core 0 \
    --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0
touch ready
wait
