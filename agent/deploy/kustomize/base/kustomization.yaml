# Base agent with no accounts or permissions, used by agent/, infrastructure/ and spinnaker-service/.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - serviceaccount.yaml
  - deployment.yaml
labels:
  - pairs: {app.kubernetes.io/part-of: fairlead}
# This image is a placeholder that is not published. In your overlay, set newName and newTag to the image that you pushed.
images:
  - name: ghcr.io/fairlead/fairlead-agent
    newTag: 0.0.0-dev
