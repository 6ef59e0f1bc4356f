package identity

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"unicode"

	"connectrpc.com/connect"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

// hostileText contains input that a consumer could interpret: terminal title and color sequences, a forged log line,
// the end of a metric label, an HTML element, shell commands, a formula, and a right-to-left override.
const hostileText = "\x1b]0;owned\x07\x1b[31mred\r\nlevel=ERROR msg=owned\v\u0085\t\"} 1\n<script>alert(1)</script>$(touch OWNED)`touch OWNED`;'=1+1\u202e"

// outputSet maps each source to its output.
type outputSet map[string]string

// testOutputEscaping injects hostileText through clusters, API servers and manifests, and checks every output that
// displays it.
func testOutputEscaping(p *fixture) {
	outputs, hostileKubeconfig := outputSet{}, startHostileServer(p)
	_, token := p.createToken(0, "text-*")
	b := p.startBridge(func(config map[string]any) {
		config["log"] = map[string]any{"level": "debug", "format": "text"}
	})
	a := p.startAgent(b.address, combine(withToken(p.t, token), func(config map[string]any) {
		config["logging"] = map[string]any{"level": "debug"}
		section(config, "prometheus")["enabled"], section(config, "prometheus")["port"] = true, testenv.FreePort(p.t)
		accounts := section(config, "kubernetes")["accounts"].([]any)
		section(config, "kubernetes")["accounts"] = append(accounts,
			map[string]any{"name": "text-refusing", "kubeconfigFile": hostileKubeconfig, "kinds": []any{"deployment"},
				"namespaces": []any{"default"}},
			map[string]any{"name": "text-gateway", "kubeconfigFile": startHostileGateway(p)},
			map[string]any{"name": "text" + hostileText, "kubeconfigFile": hostileKubeconfig})
	}), "text-a")
	a.awaitOutput("msg=attached account=text-a", "must not contain a line break")
	p.eventually(func() error {
		if out := p.runCLI(b, "account", "list"); !strings.Contains(out, "alert(1)") {
			return fmt.Errorf("no account has a problem: %s", out)
		}
		// An account's problem names only the cause of a list failure. The server's message is in the findings.
		if out := p.runCLI(b, "account", "show", "text-refusing"); !strings.Contains(out, "alert(1)") {
			return fmt.Errorf("the account has no list failure: %s", out)
		}
		return nil
	})
	p.createHostileDeployment()
	p.applyHostileManifests(b, outputs)

	for _, command := range []string{"account list", "account show text-a", "account show text-refusing", "status",
		"account show text-gateway", "doctor --all", "operations list", "audit list", "token list", "account dynamic"} {
		for _, form := range []string{"", "-o wide", "-o json", "-o yaml"} {
			outputs["fairlead "+command+" "+form] = p.runCLI(b, strings.Fields(command+" "+form)...)
		}
	}
	outputs["the bridge's log"], outputs["the agent's log"] = b.String(), a.String()
	p.fetchHostilePages(b, a, outputs)

	hits := 0
	for where, text := range outputs {
		if strings.Contains(text, "alert(1)") {
			hits++
		}
		p.expectEscaped(where, text)
	}
	p.t.Logf("%d texts were read, %d show what was planted", len(outputs), hits)
	if hits < 12 {
		p.t.Errorf("only %d texts show what was planted", hits)
	}
	p.expectCommandsSafe(outputs)
}

// startHostileServer starts an API server that advertises Deployments but fails every list with hostileText as the
// message. It returns the path of a kubeconfig.
func startHostileServer(p *fixture) (kubeconfig string) {
	discovery := map[string]string{
		"/api":          `{"kind":"APIVersions","versions":["v1"]}`,
		"/apis":         `{"kind":"APIGroupList","apiVersion":"v1","groups":[{"name":"apps","versions":[{"groupVersion":"apps/v1","version":"v1"}]}]}`,
		"/api/v1":       `{"kind":"APIResourceList","groupVersion":"v1","resources":[]}`,
		"/apis/apps/v1": `{"kind":"APIResourceList","groupVersion":"apps/v1","resources":[{"name":"deployments","singularName":"deployment","namespaced":true,"kind":"Deployment","verbs":["list","watch"]}]}`,
	}
	return startFakeAPIServer(p, func(w http.ResponseWriter, request *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if response, ok := discovery[request.URL.Path]; ok {
			_, _ = io.WriteString(w, response)
			return
		}
		w.WriteHeader(http.StatusInternalServerError)
		_ = json.NewEncoder(w).Encode(metav1.Status{TypeMeta: metav1.TypeMeta{Kind: "Status", APIVersion: "v1"},
			Status: "Failure", Code: http.StatusInternalServerError, Reason: "InternalError", Message: hostileText})
	})
}

// startHostileGateway starts a fake gateway that rejects every request with hostileText as the body, which the agent
// quotes in the account's problem. It returns the path of a kubeconfig.
func startHostileGateway(p *fixture) (kubeconfig string) {
	return startFakeAPIServer(p, func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, hostileText, http.StatusForbidden)
	})
}

// startFakeAPIServer serves handler until the test ends, and returns the path of a kubeconfig for it.
func startFakeAPIServer(p *fixture, handler http.HandlerFunc) (kubeconfig string) {
	server := httptest.NewServer(handler)
	p.t.Cleanup(server.Close)
	config := api.NewConfig()
	config.Clusters["c"] = &api.Cluster{Server: server.URL}
	config.Contexts["c"] = &api.Context{Cluster: "c"}
	config.CurrentContext = "c"
	text, err := clientcmd.Write(*config)
	must.NoError(p.t, err)
	return writeFile(p.t, p.t.TempDir(), "kubeconfig", text)
}

// createHostileDeployment creates a Deployment directly in the cluster, where annotations may hold any text.
func (p *fixture) createHostileDeployment() {
	p.t.Helper()
	kube, err := p.env.Kube(0)
	must.NoError(p.t, err)
	labels := map[string]string{"app": "text"}
	_, err = kube.AppsV1().Deployments("default").Create(p.t.Context(), &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Name: "text", Annotations: map[string]string{
			"moniker.spinnaker.io/application": hostileText, "note": hostileText}},
		Spec: appsv1.DeploymentSpec{Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels},
				Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "c", Image: "i"}}}}},
	}, metav1.CreateOptions{})
	must.NoError(p.t, err)
}

// applyHostileManifests applies manifests that are rejected for their names, labels, kinds or namespaces.
func (p *fixture) applyHostileManifests(b *extraBridge, outputs outputSet) {
	p.t.Helper()
	admin, err := os.ReadFile(p.env.Bridges[0].AdminTokenFile)
	must.NoError(p.t, err)
	for _, configure := range []func(object, metadata map[string]any){
		func(_, metadata map[string]any) { metadata["name"] = hostileText },
		func(_, metadata map[string]any) { metadata["labels"] = map[string]any{"l": hostileText} },
		func(_, metadata map[string]any) { metadata["annotations"] = map[string]any{hostileText: "a"} },
		func(_, metadata map[string]any) { metadata["namespace"] = hostileText },
		func(object, _ map[string]any) { object["kind"] = hostileText },
		func(object, _ map[string]any) { object["apiVersion"] = hostileText },
	} {
		metadata := map[string]any{"name": "text", "namespace": "default"}
		object := map[string]any{"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata}
		configure(object, metadata)
		manifest, err := json.Marshal(object)
		must.NoError(p.t, err)
		request := connect.NewRequest(&adminv1.ExecuteRequest{Account: "text-a",
			Arguments: []string{"apply", "-o", "json", "-f", "-"}, Stdin: manifest})
		request.Header().Set("Authorization", "Bearer "+strings.TrimSpace(string(admin)))
		stream, err := b.admin.Execute(p.t.Context(), request)
		must.NoError(p.t, err)
		for stream.Receive() {
			// The caller gets kubectl's output, with kubectl's quoting, so it is not checked.
		}
		must.NoError(p.t, stream.Err())
		_ = stream.Close()
	}
	var listed []*adminv1.Operation
	p.eventually(func() error { // the history is written asynchronously
		response, err := b.admin.ListOperations(p.t.Context(),
			connect.NewRequest(&adminv1.ListOperationsRequest{Account: "text-a"}))
		if err != nil {
			return err
		}
		if listed = response.Msg.GetOperations(); len(listed) == 0 {
			return errors.New("no operation is listed")
		}
		return nil
	})
	for _, o := range listed {
		outputs["operations show "+o.GetId()] = p.runCLI(b, "operations", "show", o.GetId())
	}
}

// runCLI runs the CLI against a bridge and returns all output. It ignores the exit code, because the command may be
// reporting a problem.
func (p *fixture) runCLI(b *extraBridge, arguments ...string) string {
	p.t.Helper()
	address := "http://" + section(readConfig(p.t, filepath.Join(b.dir, "fairlead-bridge.yml")), "admin")["address"].(string)
	out, _ := p.run(p.cli, append([]string{"--bridge", address, "--token-file", p.env.Bridges[0].AdminTokenFile},
		arguments...)...)
	return out
}

// fetchHostilePages collects what programs and browsers read: REST responses, metrics and a support bundle.
func (p *fixture) fetchHostilePages(b *extraBridge, a *process, outputs outputSet) {
	p.t.Helper()
	config, agent := readConfig(p.t, filepath.Join(b.dir, "fairlead-bridge.yml")),
		readConfig(p.t, filepath.Join(a.dir, "armory-agent.yml"))
	baseURL := func(config map[string]any, part, key string) string {
		address := fmt.Sprint(section(config, part)[key])
		if !strings.Contains(address, ":") {
			address = "127.0.0.1:" + address
		}
		return "http://" + address
	}
	admin, err := os.ReadFile(p.env.Bridges[0].AdminTokenFile)
	must.NoError(p.t, err)
	for _, page := range []string{
		baseURL(config, "metrics", "address") + "/metrics", baseURL(config, "metrics", "address") + "/metrics/agents",
		baseURL(config, "admin", "address") + "/healthz", baseURL(config, "admin", "address") + "/v1/accounts",
		baseURL(config, "admin", "address") + "/armory/agent/operations",
		baseURL(agent, "prometheus", "port") + "/metrics", baseURL(agent, "server", "port") + "/accounts",
		baseURL(agent, "server", "port") + "/watches", baseURL(agent, "server", "port") + "/operations",
		baseURL(agent, "server", "port") + "/config", baseURL(agent, "server", "port") + "/healthz",
	} {
		request, err := http.NewRequestWithContext(p.t.Context(), http.MethodGet, page, nil)
		must.NoError(p.t, err)
		request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(admin)))
		response, err := http.DefaultClient.Do(request)
		must.NoError(p.t, err)
		content, err := io.ReadAll(response.Body)
		must.NoError(p.t, err)
		_ = response.Body.Close()
		kind := response.Header.Get("Content-Type")
		if strings.Contains(kind, "html") || kind == "" {
			p.t.Errorf("%s is %q: a browser would look for elements in it", page, kind)
		}
		if strings.Contains(page, "/metrics") {
			parser := expfmt.NewTextParser(model.LegacyValidation)
			if _, err := parser.TextToMetricFamilies(bytes.NewReader(content)); err != nil {
				p.t.Errorf("%s cannot be read: %v", page, err)
			}
		}
		outputs[page+" ("+kind+")"] = string(content)
	}
	support, err := b.admin.GetSupport(p.t.Context(), connect.NewRequest(&adminv1.GetSupportRequest{}))
	must.NoError(p.t, err)
	for _, file := range support.Msg.GetFiles() {
		outputs["support bundle, "+file.GetName()] = string(file.GetContent())
	}
}

// expectEscaped fails the test on terminal control characters and forged log lines. JSON responses, bundles and YAML
// are for programs, so they may contain any non-ASCII character.
func (p *fixture) expectEscaped(where, text string) {
	p.t.Helper()
	data := strings.Contains(where, "application/json") || strings.Contains(where, "bundle") ||
		strings.HasSuffix(where, "yaml")
	if i := strings.IndexFunc(text, func(r rune) bool {
		return r != '\n' && r != '\t' && (!data || r <= unicode.MaxASCII) && !unicode.IsPrint(r) &&
			!unicode.Is(unicode.Zs, r)
	}); i >= 0 {
		p.t.Errorf("%s contains a control character: %q", where, text[max(0, i-60):min(len(text), i+60)])
	}
	var document any
	if strings.HasSuffix(where, "-o json") && json.NewDecoder(strings.NewReader(text)).Decode(&document) != nil {
		p.t.Errorf("%s is no JSON: %.200s", where, text)
	}
	if i := strings.Index(text, "\nlevel=ERROR msg=owned"); i >= 0 {
		p.t.Errorf("%s contains a forged log line: %q", where, text[max(0, i-60):min(len(text), i+60)])
	}
}

// suggestedCommand matches a quoted fairlead command that contains the injected text.
var suggestedCommand = regexp.MustCompile(`"(fairlead(?:-bridge)? [^"]*OWNED[^"]*)"`)

// expectCommandsSafe runs the suggested commands in a shell with a stub for fairlead, and fails the test if the
// injected text is executed.
func (p *fixture) expectCommandsSafe(outputs outputSet) {
	p.t.Helper()
	dir := p.t.TempDir()
	for where, text := range outputs {
		for _, found := range suggestedCommand.FindAllStringSubmatch(strings.ReplaceAll(text, `\"`, `"`), -1) {
			line := found[1]
			script := writeFile(p.t, dir, "script", []byte("cd "+dir+"\nfairlead() { :; }\n"+line+"\n"))
			out, _ := p.run("/bin/bash", script)
			if _, err := os.Stat(filepath.Join(dir, "OWNED")); err == nil {
				p.t.Fatalf("%s shows a command that runs what was planted: %s\n%s", where, line, out)
			}
		}
	}
}
