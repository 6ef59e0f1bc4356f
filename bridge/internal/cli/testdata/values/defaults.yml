# helm install without any value
