# A Kustomize base with the shared resources of an environment. An overlay sets the namespace and
# its own labels:
#
#   namespace: shop
#   resources: [github.com/murmuration-go/murmuration/examples/kubernetes]
#   labels: [{pairs: {release: monitoring}}] # the Helm release of kube-prometheus-stack
#
# Do not add a name prefix or suffix: the seeds in deployment.yaml refer to the Service by name.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - gossip.yaml
  - monitoring.yaml # without the Prometheus operator, delete this line
