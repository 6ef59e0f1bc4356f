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
	jsonBody  = "application/json"
	jsonPatch = "application/json-patch+json"
	merge     = "application/merge-patch+json"
	strategic = "application/strategic-merge-patch+json"
	applied   = "application/apply-patch+yaml"

	configMaps  = "/api/v1/namespaces/NAMESPACE/configmaps"
	services    = "/api/v1/namespaces/NAMESPACE/services"
	deployments = "/apis/apps/v1/namespaces/NAMESPACE/deployments"
	widgetsPath = "/apis/example.com/v1/namespaces/NAMESPACE/widgets"
	crds        = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"

	web = `{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"web","labels":{"app":"web"}},"spec":{"paused":true,"replicas":0,
		"selector":{"matchLabels":{"app":"web"}},"template":{"metadata":{"labels":{"app":"web"}},"spec":{"containers":[{"name":"main","image":"web:1",
		"ports":[{"containerPort":80}],"env":[{"name":"A","value":"1"}],"readinessProbe":{"httpGet":{"port":80}}}],"volumes":[{"name":"v"}]}}}}`
)

// script is what both API servers are asked: a name, then requests as "VERB PATH TYPE BODY"; the type is missing
// where there is no body.
var script = []struct {
	name  string
	steps [][4]string
}{
	{"create", [][4]string{
		{"POST", configMaps, jsonBody, `{"metadata":{"name":"a","labels":{"x":"y"}},"data":{"k":"v"}}`},
		{"POST", configMaps, jsonBody, `{"metadata":{"name":"a"}}`},
		{"POST", configMaps, jsonBody, `{"metadata":{"name":"A"}}`},
		{"POST", configMaps, jsonBody, `{"metadata":{}}`},
		{"POST", configMaps, jsonBody, `{"metadata":{"name":"b","namespace":"other"}}`},
		{"POST", configMaps, jsonBody, `{"metadata":{"name":"b","resourceVersion":"1"}}`},
		{"POST", configMaps + "?dryRun=All", jsonBody, `{"metadata":{"name":"b"}}`},
		{"POST", configMaps + "?dryRun=Some", jsonBody, `{"metadata":{"name":"b"}}`},
		{"POST", configMaps + "?fieldManager=alice", jsonBody, `{"metadata":{"name":"c"},"data":{"k":"v"}}`},
		{"POST", configMaps + "?fieldValidation=Strict", jsonBody, `{"metadata":{"name":"d"},"dtaa":{"k":"v"}}`},
		{"POST", configMaps + "?fieldValidation=Ignore", jsonBody, `{"metadata":{"name":"d"},"dtaa":{"k":"v"}}`},
		{"POST", configMaps, jsonBody, `{"kind":"Secret","apiVersion":"v1","metadata":{"name":"e"}}`},
		{"POST", configMaps, jsonBody, `{"metadata":{"name":"e"},"data":{"k":1}}`},
	}},
	{"update", [][4]string{
		{"PUT", configMaps + "/a", jsonBody, `{"metadata":{"name":"a"},"data":{"k":"w"}}`},
		{"PUT", configMaps + "/a", jsonBody, `{"metadata":{"name":"a"},"data":{"k":"w"}}`},
		{"PUT", configMaps + "/a", jsonBody, `{"metadata":{"name":"a","uid":"other"},"data":{"k":"w"}}`},
		{"PUT", configMaps + "/a", jsonBody, `{"metadata":{"name":"a","resourceVersion":"1"},"data":{"k":"w"}}`},
		{"PUT", configMaps + "/none", jsonBody, `{"metadata":{"name":"none"}}`},
		{"PUT", configMaps + "/c?fieldManager=bob", jsonBody, `{"metadata":{"name":"c"},"data":{"k":"v","l":"w"}}`},
	}},
	{"patch", [][4]string{
		{"PATCH", configMaps + "/a", merge, `{"data":{"k":null,"m":"n"}}`},
		{"PATCH", configMaps + "/a", jsonPatch, `[{"op":"replace","path":"/data/m","value":"o"}]`},
		{"PATCH", configMaps + "/a", jsonPatch, `[{"op":"test","path":"/data/m","value":"p"}]`},
		{"PATCH", configMaps + "/a", strategic, `{"metadata":{"labels":{"$patch":"replace","only":"this"}}}`},
		{"PATCH", configMaps + "/a", "text/plain", `x`},
		{"PATCH", configMaps + "/none", merge, `{}`},
		{"PATCH", configMaps + "/a?fieldValidation=Strict", merge, `{"dtaa":{}}`},
	}},
	{"apply", [][4]string{
		{"PATCH", configMaps + "/s", applied, `{"apiVersion":"v1","kind":"ConfigMap"}`},
		{
			"PATCH", configMaps + "/s?fieldManager=alice", applied,
			`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"s"},"data":{"k":"v","l":"w"}}`,
		},
		{
			"PATCH", configMaps + "/s?fieldManager=alice", applied,
			`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"s"},"data":{"k":"v"}}`,
		},
		{
			"PATCH", configMaps + "/s?fieldManager=bob", applied,
			`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"s"},"data":{"k":"x"}}`,
		},
		{
			"PATCH", configMaps + "/s?fieldManager=bob&force=true", applied,
			`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"s"},"data":{"k":"x"}}`,
		},
		{
			"PATCH", configMaps + "/s?fieldManager=bob", applied,
			`{"apiVersion":"v1","kind":"Secret","metadata":{"name":"s"}}`,
		},
	}},
	{"a deployment and its defaults", [][4]string{
		{"POST", deployments, jsonBody, web},
		{
			"PATCH", deployments + "/web", strategic,
			`{"spec":{"template":{"spec":{"containers":[{"name":"main","env":[{"name":"B","value":"2"}]}]}}}}`,
		},
		{"PATCH", deployments + "/web", merge, `{"spec":{"selector":{"matchLabels":{"app":"other"}}}}`},
		{"POST", deployments, jsonBody, `{"metadata":{"name":"x"},"spec":{}}`},
		{"POST", deployments, jsonBody, strings.Replace(web, `"image":"web:1"`, `"imagePullPolicy":"Never"`, 1)},
		{"PATCH", deployments + "/web/scale", merge, `{"spec":{"replicas":-1}}`},
	}},
	{"other defaults", [][4]string{
		{"POST", services, jsonBody,
			`{"metadata":{"name":"web"},"spec":{"selector":{"app":"web"},"ports":[{"port":80}]}}`},
		{"POST", services, jsonBody,
			`{"metadata":{"name":"none"},"spec":{"clusterIP":"None","selector":{"app":"web"}}}`},
		{"POST", services, jsonBody, `{"metadata":{"name":"bad"},"spec":{"ports":[{"port":80},{"port":81}]}}`},
		{"POST", "/apis/apps/v1/namespaces/NAMESPACE/statefulsets?dryRun=All", jsonBody, strings.NewReplacer(
			"Deployment", "StatefulSet", `"paused":true,`, "",
		).Replace(web)},
		{"POST", "/apis/apps/v1/namespaces/NAMESPACE/daemonsets?dryRun=All", jsonBody, strings.NewReplacer(
			"Deployment", "DaemonSet", `"paused":true,"replicas":0,`, "",
		).Replace(web)},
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
		{"DELETE", configMaps + "/a", jsonBody, `{"preconditions":{"uid":"other"}}`},
		{"DELETE", configMaps + "/a?dryRun=All", "", ""},
		{"DELETE", configMaps + "/a", "", ""},
		{"DELETE", configMaps + "/a", "", ""},
		{"POST", configMaps, jsonBody, `{"metadata":{"name":"f","finalizers":["example.com/hold"]}}`},
		{"DELETE", configMaps + "/f", "", ""},
		{"PATCH", configMaps + "/f", merge, `{"metadata":{"finalizers":null}}`},
		{"GET", configMaps + "/f", "", ""},
		{"DELETE", services + "/web", "", ""},
		{"DELETE", configMaps + "?labelSelector=nobody", "", ""},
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
		{"PATCH", widgetsPath + "/one", merge, `{"spec":{"size":3}}`},
		{"PATCH", widgetsPath + "/one", strategic, `{"spec":{"size":3}}`},
		{"PATCH", widgetsPath + "/one/status", merge, `{"status":{"size":3},"spec":{"size":4}}`},
		{"GET", widgetsPath + "/one/scale", "", ""},
		{"PATCH", widgetsPath + "/one/scale?fieldManager=bob", merge, `{"spec":{"replicas":5}}`},
		{"GET", widgetsPath + "/one", "", ""},
		{
			"PATCH", widgetsPath + "/three?fieldManager=alice", applied,
			`{"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":"three"},"spec":{"size":1}}`,
		},
	}},
}

// The embedded cluster answers to writes as the real API server does: the same script, the same answers.
func TestWritesAreAnsweredAsByTheRealAPIServer(t *testing.T) {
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
	ours := Start(t)
	ours.UserAgent = config.UserAgent
	speakers := []*speaker{newSpeaker(t, config), newSpeaker(t, ours)}
	for _, s := range speakers {
		s.ask(http.MethodPost, "/api/v1/namespaces", jsonBody, `{"metadata":{"name":"NAMESPACE"}}`)
		s.ask(http.MethodPost, crds, jsonBody, widgets)
		must.Eventually(t, 30*time.Second, "the defined kind is served", func() bool {
			return strings.HasPrefix(s.ask(http.MethodGet, widgetsPath, "", ""), "200")
		})
		t.Cleanup(func() {
			s.ask(http.MethodDelete, crds+"/widgets.example.com", "", "")
			s.ask(http.MethodDelete, "/api/v1/namespaces/NAMESPACE", "", "")
		})
	}
	for _, part := range script {
		t.Run(part.name, func(t *testing.T) {
			if part.name == "other defaults" { // StatefulSet defaults differ between releases.
				plane.RequirePinnedRelease(t)
			}
			for _, step := range part.steps {
				real, embedded := speakers[0].ask(
					step[0], step[1], step[2], step[3],
				), speakers[1].ask(step[0], step[1], step[2], step[3])
				if difference := cmp.Diff(strings.Split(real, "\n"), strings.Split(embedded, "\n")); difference != "" {
					t.Errorf("%s: - real, + embedded:\n%s", strings.Join(step[:], " "), difference)
				}
			}
		})
	}
}
