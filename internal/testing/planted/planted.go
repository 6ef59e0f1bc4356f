// Package planted provides resources that have a marker wherever users put confidential values.
package planted

import (
	"fmt"
	"strings"
)

// Resource is a manifest with the name Name in the namespace "default".
type Resource struct{ Plural, JSON string }

// Name is the name of every resource.
const Name = "planted"

// Resources returns a valid resource of each workload kind, a Service, a ConfigMap and a Secret.
func Resources(marker string) (resources []Resource) {
	const (
		annotations = `"annotations":{"note":"MARKER",` +
			`"kubectl.kubernetes.io/last-applied-configuration":"{\"spec\":\"MARKER\"}"}`
		container = `"image":"example.com/web:1","command":["MARKER"],"args":["--password=MARKER"],` +
			`"env":[{"name":"PASSWORD","value":"MARKER"}]`
		pod = `"initContainers":[{"name":"init",` + container + `}],"containers":[{"name":"main",` + container +
			`,"livenessProbe":{"exec":{"command":["MARKER"]}}}]`
		template   = `"template":{"metadata":{"labels":{"app":"PLURAL"},` + annotations + `},"spec":{` + pod
		controller = `"spec":{"selector":{"matchLabels":{"app":"PLURAL"}},` + template + `}}}`
		job        = `"spec":{` + template + `,"restartPolicy":"Never"}}}`
	)
	for _, r := range [][3]string{
		{"v1", "Pod", `"spec":{` + pod + `}`},
		{"apps/v1", "Deployment", controller}, {"apps/v1", "ReplicaSet", controller},
		{"apps/v1", "StatefulSet", controller}, {"apps/v1", "DaemonSet", controller},
		{"batch/v1", "Job", job},
		{"batch/v1", "CronJob", `"spec":{"suspend":true,"schedule":"@daily","jobTemplate":{` + job + `}}`},
		{"v1", "Service", `"spec":{"selector":{"app":"deployments"},"ports":[{"port":80}]}`},
		{"v1", "ConfigMap", `"data":{"password":"MARKER"}`},
		{"v1", "Secret", `"stringData":{"password":"MARKER"}`},
	} {
		plural := strings.ToLower(r[1]) + "s"
		text := fmt.Sprintf(`{"apiVersion":%q,"kind":%q,"metadata":{"name":%q,"namespace":"default",%s},%s}`,
			r[0], r[1], Name, annotations, r[2])
		text = strings.NewReplacer("MARKER", marker, "PLURAL", plural).Replace(text)
		resources = append(resources, Resource{plural, text})
	}
	return resources
}
