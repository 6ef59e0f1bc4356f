package rollouts

import "fmt"

// deploymentManifest returns a typical Deployment as Clouddriver sends it, with Spinnaker's labels and annotations.
func deploymentManifest(name, image string) []byte {
	const (
		annotations = `"annotations":{"artifact.spinnaker.io/location":"default","artifact.spinnaker.io/name":"%[1]s",` +
			`"artifact.spinnaker.io/type":"kubernetes/deployment","artifact.spinnaker.io/version":"",` +
			`"moniker.spinnaker.io/application":"shop","moniker.spinnaker.io/cluster":"deployment %[1]s"}`
		labels = `"labels":{"app":"%[1]s","app.kubernetes.io/managed-by":"spinnaker","app.kubernetes.io/name":"shop"}`
		probe  = `{"httpGet":{"path":"/healthz","port":8080,"scheme":"HTTP"},"failureThreshold":3,"periodSeconds":10,` +
			`"successThreshold":1,"timeoutSeconds":1}`
		container = `{"name":"web","image":"%[2]s","imagePullPolicy":"IfNotPresent","args":["serve","--port=8080"],` +
			`"env":[{"name":"LOG_LEVEL","value":"info"},{"name":"CATALOG_URL","value":"http://catalog:8080"},` +
			`{"name":"POD_NAME","valueFrom":{"fieldRef":{"apiVersion":"v1","fieldPath":"metadata.name"}}}],` +
			`"ports":[{"name":"http","containerPort":8080,"protocol":"TCP"}],` +
			`"resources":{"limits":{"memory":"256Mi"},"requests":{"cpu":"100m","memory":"128Mi"}},` +
			`"livenessProbe":` + probe + `,"readinessProbe":` + probe + `,` +
			`"securityContext":{"allowPrivilegeEscalation":false,"readOnlyRootFilesystem":true},` +
			`"terminationMessagePath":"/dev/termination-log","terminationMessagePolicy":"File"}`
		format = `{"apiVersion":"apps/v1","kind":"Deployment","metadata":{` + annotations + `,` + labels +
			`,"name":"%[1]s","namespace":"default"},"spec":{"replicas":2,"selector":{"matchLabels":{"app":"%[1]s"}},` +
			`"template":{"metadata":{` + annotations + `,` + labels + `},"spec":{"containers":[` + container + `],` +
			`"dnsPolicy":"ClusterFirst","restartPolicy":"Always","schedulerName":"default-scheduler",` +
			`"terminationGracePeriodSeconds":30}}}}`
	)
	return fmt.Appendf(nil, format, name, image)
}
