# Discovery and network access for the replicas of all services in an environment. Their pods have
# the label "gossip: shop". If you change the name "shop", also change the settings that
# docs/cluster.md derives from it.
apiVersion: v1
kind: Service
metadata:
  name: shop-gossip
  labels: {gossip: shop}
spec:
  clusterIP: None # headless: its name resolves to every pod, not to a virtual IP
  publishNotReadyAddresses: true # replicas that start together must find each other before they are ready
  selector: {gossip: shop}
  ports:
    - {name: gossip-tcp, port: 7960, protocol: TCP}
    - {name: gossip-udp, port: 7960, protocol: UDP}
---
# Only these pods may reach the gossip port. Members need both protocols, in both directions. If
# another policy restricts their egress, it must allow the same ports, and DNS.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: shop-gossip
  labels: {gossip: shop}
spec:
  podSelector:
    matchLabels: {gossip: shop}
  policyTypes: [Ingress] # once a policy selects a pod, all ingress that no policy allows is denied: see deployment.yaml
  ingress:
    - from:
        - podSelector:
            matchLabels: {gossip: shop}
      ports:
        - {port: 7960, protocol: TCP}
        - {port: 7960, protocol: UDP}
        - {port: 15008, protocol: TCP} # Istio's ambient mode tunnels all TCP between pods to this port
