# One service of the cluster. The other services use the same label "gossip: shop", seeds and key,
# with their own names and ports.
#
# Create the key first. It is 32 random bytes, and stays out of version control:
#
#   head -c 32 /dev/urandom > gossip.key
#   kubectl create secret generic shop-gossip --from-file=gossip.key
apiVersion: apps/v1
kind: Deployment
metadata:
  name: checkout
  labels: {app: checkout}
spec:
  replicas: 3 # each called service is assigned three aggregators
  selector:
    matchLabels: {app: checkout}
  strategy:
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0} # replaces at most one aggregator at a time
  template:
    metadata:
      labels: {app: checkout, gossip: shop}
      annotations:
        # With a service mesh: gossip has its own encryption, and sidecars do not proxy UDP.
        traffic.sidecar.istio.io/excludeInboundPorts: "7960"
        traffic.sidecar.istio.io/excludeOutboundPorts: "7960"
        config.linkerd.io/skip-inbound-ports: "7960"
        config.linkerd.io/skip-outbound-ports: "7960"
    spec:
      securityContext: # required by the Pod Security Standard "restricted"
        runAsNonRoot: true
        runAsUser: 65532 # as in distroless images; change it if your image needs another user
        fsGroup: 65532 # lets the program read the key
        seccompProfile: {type: RuntimeDefault}
      automountServiceAccountToken: false # gossip does not use the Kubernetes API
      topologySpreadConstraints: # a node failure removes one aggregator, not all three
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: checkout}
      terminationGracePeriodSeconds: 30 # the preStop pause, then in-flight requests, then two seconds for Leave
      containers:
        - name: checkout
          image: registry.example.com/checkout:1.0.0
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          ports:
            - {name: http, containerPort: 8080}
            - {name: console, containerPort: 6060} # metrics, and the console of this replica
            - {name: gossip-tcp, containerPort: 7960, protocol: TCP}
            - {name: gossip-udp, containerPort: 7960, protocol: UDP}
          env:
            - {name: GOSSIP_SEEDS, value: "dns+shop-gossip:7960"} # the headless Service in gossip.yaml, in the same namespace
            - {name: GOSSIP_CLUSTER, value: shop-production} # must be different in each environment
            - {name: GOSSIP_PROGRAM, value: checkout} # the name by which other services call this one; root causes depend on it
            - {name: GOSSIP_KEY_FILE, value: /etc/gossip/gossip.key}
            - name: ZONE # replicas prefer endpoints in their own zone; empty before Kubernetes 1.35, which has no such label on pods
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
            # Overrides need an operator key, so configure one before an incident.
            # docs/observability.md#enable-overrides has the code.
            # - {name: OPERATOR_KEY, value: "what murmurctl keygen has printed"}
          lifecycle:
            preStop:
              sleep: {seconds: 5} # until proxies stop sending new requests; needs Kubernetes 1.30
          readinessProbe: # must not depend on the cluster, because a standalone member works
            httpGet: {path: /ready, port: http}
          resources: # no CPU limit: a throttled replica decides late, and its reports get less weight
            requests: {cpu: 100m, memory: 64Mi} # your service's own needs; benchmarks/README.md has what gossip adds
          volumeMounts:
            - {name: gossip, mountPath: /etc/gossip, readOnly: true}
      volumes:
        - name: gossip
          secret: {secretName: shop-gossip, defaultMode: 0400}
---
# When several nodes are drained, as in an upgrade, only one replica is evicted at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: checkout
  labels: {app: checkout}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow # an unready replica does not block a node drain
  selector:
    matchLabels: {app: checkout}
---
# The ports of this service, which the policy in gossip.yaml would otherwise close.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: checkout
  labels: {app: checkout}
spec:
  podSelector:
    matchLabels: {app: checkout}
  policyTypes: [Ingress]
  ingress:
    - ports: # open to all sources, as without a policy; restrict 6060 to Prometheus and operators
        - {port: 8080, protocol: TCP}
        - {port: 6060, protocol: TCP}
        - {port: 15008, protocol: TCP} # Istio's ambient mode tunnels all traffic to this port; restrict it with AuthorizationPolicies
