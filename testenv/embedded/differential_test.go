package embedded

import (
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

const (
	jsonBody       = "application/json"
	jsonPatch      = "application/json-patch+json"
	mergePatch     = "application/merge-patch+json"
	strategicPatch = "application/strategic-merge-patch+json"
	applyPatch     = "application/apply-patch+yaml"

	configMapsPath  = "/api/v1/namespaces/NAMESPACE/configmaps"
	servicesPath    = "/api/v1/namespaces/NAMESPACE/services"
	deploymentsPath = "/apis/apps/v1/namespaces/NAMESPACE/deployments"
	widgetsPath     = "/apis/example.com/v1/namespaces/NAMESPACE/widgets"
	crdsPath        = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"

	webDeployment = `{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"web","labels":{"app":"web"}},"spec":{"paused":true,"replicas":0,
		"selector":{"matchLabels":{"app":"web"}},"template":{"metadata":{"labels":{"app":"web"}},"spec":{"containers":[{"name":"main","image":"web:1",
		"ports":[{"containerPort":80}],"env":[{"name":"A","value":"1"}],"readinessProbe":{"httpGet":{"port":80}}}],"volumes":[{"name":"v"}]}}}}`
)

// script holds the requests that are sent to both API servers. Each step is a method, path, content type and body. The
// content type is empty if there is no body.
var script = []struct {
	name  string
	steps [][4]string
}{
	{"create", [][4]string{
		{"POST", configMapsPath, jsonBody, `{"metadata":{"name":"a","labels":{"x":"y"}},"data":{"k":"v"}}`},
		{"POST", configMapsPath, jsonBody, `{"metadata":{"name":"a"}}`},
		{"POST", configMapsPath, jsonBody, `{"metadata":{"name":"A"}}`},
		{"POST", configMapsPath, jsonBody, `{"metadata":{}}`},
		{"POST", configMapsPath, jsonBody, `{"metadata":{"name":"b","namespace":"other"}}`},
		{"POST", configMapsPath, jsonBody, `{"metadata":{"name":"b","resourceVersion":"1"}}`},
		{"POST", configMapsPath + "?dryRun=All", jsonBody, `{"metadata":{"name":"b"}}`},
		{"POST", configMapsPath + "?dryRun=Some", jsonBody, `{"metadata":{"name":"b"}}`},
		{"POST", configMapsPath + "?fieldManager=alice", jsonBody, `{"metadata":{"name":"c"},"data":{"k":"v"}}`},
		{"POST", configMapsPath + "?fieldValidation=Strict", jsonBody, `{"metadata":{"name":"d"},"dtaa":{"k":"v"}}`},
		{"POST", configMapsPath + "?fieldValidation=Ignore", jsonBody, `{"metadata":{"name":"d"},"dtaa":{"k":"v"}}`},
		{"POST", configMapsPath, jsonBody, `{"kind":"Secret","apiVersion":"v1","metadata":{"name":"e"}}`},
		{"POST", configMapsPath, jsonBody, `{"metadata":{"name":"e"},"data":{"k":1}}`},
	}},
	{"update", [][4]string{
		{"PUT", configMapsPath + "/a", jsonBody, `{"metadata":{"name":"a"},"data":{"k":"w"}}`},
		{"PUT", configMapsPath + "/a", jsonBody, `{"metadata":{"name":"a"},"data":{"k":"w"}}`},
		{"PUT", configMapsPath + "/a", jsonBody, `{"metadata":{"name":"a","uid":"other"},"data":{"k":"w"}}`},
		{"PUT", configMapsPath + "/a", jsonBody, `{"metadata":{"name":"a","resourceVersion":"1"},"data":{"k":"w"}}`},
		{"PUT", configMapsPath + "/none", jsonBody, `{"metadata":{"name":"none"}}`},
		{"PUT", configMapsPath + "/c?fieldManager=bob", jsonBody, `{"metadata":{"name":"c"},"data":{"k":"v","l":"w"}}`},
	}},
	{"patch", [][4]string{
		{"PATCH", configMapsPath + "/a", mergePatch, `{"data":{"k":null,"m":"n"}}`},
		{"PATCH", configMapsPath + "/a", jsonPatch, `[{"op":"replace","path":"/data/m","value":"o"}]`},
		{"PATCH", configMapsPath + "/a", jsonPatch, `[{"op":"test","path":"/data/m","value":"p"}]`},
		{"PATCH", configMapsPath + "/a", strategicPatch, `{"metadata":{"labels":{"$patch":"replace","only":"this"}}}`},
		{"PATCH", configMapsPath + "/a", "text/plain", `x`},
		{"PATCH", configMapsPath + "/none", mergePatch, `{}`},
		{"PATCH", configMapsPath + "/a?fieldValidation=Strict", mergePatch, `{"dtaa":{}}`},
	}},
	{"apply", [][4]string{
		{"PATCH", configMapsPath + "/s", applyPatch, `{"apiVersion":"v1","kind":"ConfigMap"}`},
		{
			"PATCH", configMapsPath + "/s?fieldManager=alice", applyPatch,
			`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"s"},"data":{"k":"v","l":"w"}}`,
		},
		{
			"PATCH", configMapsPath + "/s?fieldManager=alice", applyPatch,
			`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"s"},"data":{"k":"v"}}`,
		},
		{
			"PATCH", configMapsPath + "/s?fieldManager=bob", applyPatch,
			`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"s"},"data":{"k":"x"}}`,
		},
		{
			"PATCH", configMapsPath + "/s?fieldManager=bob&force=true", applyPatch,
			`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"s"},"data":{"k":"x"}}`,
		},
		{
			"PATCH", configMapsPath + "/s?fieldManager=bob", applyPatch,
			`{"apiVersion":"v1","kind":"Secret","metadata":{"name":"s"}}`,
		},
	}},
	{"a deployment and its defaults", [][4]string{
		{"POST", deploymentsPath, jsonBody, webDeployment},
		{
			"PATCH", deploymentsPath + "/web", strategicPatch,
			`{"spec":{"template":{"spec":{"containers":[{"name":"main","env":[{"name":"B","value":"2"}]}]}}}}`,
		},
		{"PATCH", deploymentsPath + "/web", mergePatch, `{"spec":{"selector":{"matchLabels":{"app":"other"}}}}`},
		{"POST", deploymentsPath, jsonBody, `{"metadata":{"name":"x"},"spec":{}}`},
		{"POST", deploymentsPath, jsonBody, strings.Replace(webDeployment, `"image":"web:1"`, `"imagePullPolicy":"Never"`, 1)},
		{"PATCH", deploymentsPath + "/web/scale", mergePatch, `{"spec":{"replicas":-1}}`},
	}},
	{"other defaults", [][4]string{
		{"POST", servicesPath, jsonBody,
			`{"metadata":{"name":"web"},"spec":{"selector":{"app":"web"},"ports":[{"port":80}]}}`},
		{"POST", servicesPath, jsonBody,
			`{"metadata":{"name":"none"},"spec":{"clusterIP":"None","selector":{"app":"web"}}}`},
		{"POST", servicesPath, jsonBody, `{"metadata":{"name":"bad"},"spec":{"ports":[{"port":80},{"port":81}]}}`},
		{"POST", "/apis/apps/v1/namespaces/NAMESPACE/statefulsets?dryRun=All", jsonBody, strings.NewReplacer(
			"Deployment", "StatefulSet", `"paused":true,`, "",
		).Replace(webDeployment)},
		{"POST", "/apis/apps/v1/namespaces/NAMESPACE/daemonsets?dryRun=All", jsonBody, strings.NewReplacer(
			"Deployment", "DaemonSet", `"paused":true,"replicas":0,`, "",
		).Replace(webDeployment)},
		{
			"POST", "/apis/batch/v1/namespaces/NAMESPACE/jobs?dryRun=All", jsonBody,
			`{"metadata":{"name":"j"},"spec":{"template":{"spec":{"restartPolicy":"Never","containers":[{"name":"a","image":"b"}]}}}}`,
		},
		{
			"POST", "/apis/batch/v1/namespaces/NAMESPACE/jobs?dryRun=All", jsonBody,
			`{"metadata":{"name":"j"},"spec":{"template":{"spec":{"containers":[{"name":"a","image":"b"}]}}}}`,
		},
		{"POST", "/apis/batch/v1/namespaces/NAMESPACE/cronjobs?dryRun=All", jsonBody,
			`{"metadata":{"name":"j"},"spec":{"schedule":"0 0 * * *","jobTemplate":{"spec":{"template":{"spec":{"restartPolicy":"Never","containers":[{"name":"a","image":"b"}]}}}}}}`},
	}},
	{"delete", [][4]string{
		{"DELETE", configMapsPath + "/a", jsonBody, `{"preconditions":{"uid":"other"}}`},
		{"DELETE", configMapsPath + "/a?dryRun=All", "", ""},
		{"DELETE", configMapsPath + "/a", "", ""},
		{"DELETE", configMapsPath + "/a", "", ""},
		{"POST", configMapsPath, jsonBody, `{"metadata":{"name":"f","finalizers":["example.com/hold"]}}`},
		{"DELETE", configMapsPath + "/f", "", ""},
		{"PATCH", configMapsPath + "/f", mergePatch, `{"metadata":{"finalizers":null}}`},
		{"GET", configMapsPath + "/f", "", ""},
		{"DELETE", servicesPath + "/web", "", ""},
		{"DELETE", configMapsPath + "?labelSelector=nobody", "", ""},
	}},
	{"custom resources", [][4]string{
		{
			"POST", widgetsPath, jsonBody,
			`{"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":"one"},"spec":{"size":2,"weight":3},"status":{"size":1}}`,
		},
		{
			"POST", widgetsPath, jsonBody,
			`{"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":"two"},"spec":{}}`,
		},
		{
			"POST", widgetsPath + "?fieldValidation=Strict", jsonBody,
			`{"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":"two"},"spec":{"size":1,"weight":3}}`,
		},
		{
			"PUT", widgetsPath + "/one", jsonBody,
			`{"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":"one"},"spec":{"size":2}}`,
		},
		{"PATCH", widgetsPath + "/one", mergePatch, `{"spec":{"size":3}}`},
		{"PATCH", widgetsPath + "/one", strategicPatch, `{"spec":{"size":3}}`},
		{"PATCH", widgetsPath + "/one/status", mergePatch, `{"status":{"size":3},"spec":{"size":4}}`},
		{"GET", widgetsPath + "/one/scale", "", ""},
		{"PATCH", widgetsPath + "/one/scale?fieldManager=bob", mergePatch, `{"spec":{"replicas":5}}`},
		{"GET", widgetsPath + "/one", "", ""},
		{
			"PATCH", widgetsPath + "/three?fieldManager=alice", applyPatch,
			`{"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":"three"},"spec":{"size":1}}`,
		},
	}},
}

// The same script must produce the same responses from the embedded cluster and from a real API server.
func TestWrites_MatchRealAPIServer(t *testing.T) {
	plane := testenv.Kube(t)
	file, err := os.ReadFile(plane.Kubeconfig)
	if err != nil {
		t.Fatal(err)
	}
	config, err := clientcmd.RESTConfigFromKubeConfig(file)
	if err != nil {
		t.Fatal(err)
	}
	config.UserAgent = "script/1"
	embeddedConfig := Start(t)
	embeddedConfig.UserAgent = config.UserAgent
	clients := []*maskingClient{newMaskingClient(t, config), newMaskingClient(t, embeddedConfig)}
	for _, s := range clients {
		s.do(http.MethodPost, "/api/v1/namespaces", jsonBody, `{"metadata":{"name":"NAMESPACE"}}`)
		s.do(http.MethodPost, crdsPath, jsonBody, widgetCRD)
		must.Eventually(t, 30*time.Second, "the defined kind is served", func() bool {
			return strings.HasPrefix(s.do(http.MethodGet, widgetsPath, "", ""), "200")
		})
		t.Cleanup(func() {
			s.do(http.MethodDelete, crdsPath+"/widgets.example.com", "", "")
			s.do(http.MethodDelete, "/api/v1/namespaces/NAMESPACE", "", "")
		})
	}
	for _, part := range script {
		t.Run(part.name, func(t *testing.T) {
			if part.name == "other defaults" { // StatefulSet defaults differ between releases.
				plane.RequirePinnedRelease(t)
			}
			for _, step := range part.steps {
				real, embedded := clients[0].do(
					step[0], step[1], step[2], step[3],
				), clients[1].do(step[0], step[1], step[2], step[3])
				if difference := cmp.Diff(strings.Split(real, "\n"), strings.Split(embedded, "\n")); difference != "" {
					t.Errorf("%s: - real, + embedded:\n%s", strings.Join(step[:], " "), difference)
				}
			}
		})
	}
}
