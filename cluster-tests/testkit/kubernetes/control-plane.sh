#!/usr/bin/env bash
# The control plane and the cluster's DNS. Creates the files `network` and `ready` as it proceeds.
# 10.200.0.1 is this host, 10.200.0.1N machine N, 10.244.N.0/24 its pods, and 10.96.0.0/16 the Services.
# shellcheck source=isolate.sh
. "$(dirname "$0")/isolate.sh"

# A bridge without an address of its own would change it with its ports.
ip link add br0 address 02:00:00:00:00:01 type bridge
ip address add 10.200.0.1/24 dev br0
ip link set br0 up
for machine in {1..9}; do ip route add "10.244.$machine.0/24" via "10.200.0.1$machine"; done
touch network

# Holdfast's Kubernetes login refuses an API server whose certificate is also the CA.
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=ca -keyout ca.key -out ca.crt
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=api -keyout api.key -out api.crt -CA ca.crt -CAkey ca.key \
    -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:10.200.0.1,IP:10.96.0.1,DNS:kubernetes.default.svc
token=$(openssl rand -hex 16)
echo "$token,admin,1,system:masters" > tokens
kubectl config set-cluster test --server https://10.200.0.1:6443 --certificate-authority ca.crt --embed-certs
kubectl config set-credentials test --token "$token"
kubectl config set-context test --cluster test --user test
kubectl config use-context test

daemon etcd --data-dir /run/etcd
# The feature gate gives pods their machine's zone, which is the default from Kubernetes 1.35.
daemon kube-apiserver --etcd-servers=http://127.0.0.1:2379 --advertise-address=10.200.0.1 --cert-dir=. \
    --tls-cert-file=api.crt --tls-private-key-file=api.key --token-auth-file=tokens --authorization-mode=RBAC \
    --service-cluster-ip-range=10.96.0.0/16 --kubelet-preferred-address-types=InternalIP \
    --service-account-issuer=https://kubernetes.default.svc --service-account-key-file=api.key \
    --service-account-signing-key-file=api.key --feature-gates=PodTopologyLabelsAdmission=true
until kubectl get --raw /readyz; do sleep 1; done
daemon kube-controller-manager --kubeconfig="$KUBECONFIG" --leader-elect=false --secure-port=0 --root-ca-file=ca.crt \
    --service-account-private-key-file=api.key --flex-volume-plugin-dir="$PWD/plugins"
daemon kube-scheduler --kubeconfig="$KUBECONFIG" --leader-elect=false --secure-port=0

# The cache of 30 s was kubeadm's default, and decides how soon a pod's new address is known. Nothing is forwarded.
cat > Corefile << END
cluster.local {
    kubernetes {
        kubeconfig $KUBECONFIG test
        ttl 30
    }
    cache 30
}
. {
    template ANY ANY {
        rcode NXDOMAIN
    }
}
END
daemon coredns -pidfile coredns.pid
daemon python3 "$(dirname "$0")/metrics_server.py"
touch ready
wait
