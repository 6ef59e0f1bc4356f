# Fairlead's user and group: a patch for each Clouddriver Deployment.
# Do not change the first line. kustomization.yaml uses it to identify this patch.
#
# The IDs are those of the Clouddriver image, because Clouddriver and the bridge share a secret file.
# On OpenShift, which assigns IDs to each namespace, delete the three securityContext lines.
spec:
  template:
    spec:
      securityContext: {fsGroup: 10111}
      initContainers:
        - name: fairlead-plugin
          securityContext: {runAsUser: 10111, runAsGroup: 10111}
      containers:
        - name: fairlead-bridge
          securityContext: {runAsUser: 10111, runAsGroup: 10111}
