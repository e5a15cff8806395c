# The permission that fromKubernetes needs. Without it every lookup fails with 403 Forbidden.
#
# The Role and the RoleBinding belong in the namespace of the Service that is looked up, and the
# ServiceAccount in that of the calling pods. Add these lines to the spec of those pods:
#
#   serviceAccountName: checkout
#   automountServiceAccountToken: true
apiVersion: v1
kind: ServiceAccount
metadata:
  name: checkout
  namespace: shop
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: list-endpointslices
  namespace: shop
rules:
  # The names of EndpointSlices are generated, so resourceNames cannot limit this to one Service.
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: checkout-list-endpointslices
  namespace: shop
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: list-endpointslices
subjects:
  - kind: ServiceAccount
    name: checkout
    namespace: shop
