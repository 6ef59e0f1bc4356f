package groups

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// terminal runs the real CLI and the real kubectl against an environment.
type terminal struct {
	env *testenv.Env
	cli string
}

func newTerminal(t *testing.T, env *testenv.Env) terminal {
	return terminal{env: env, cli: testenv.Program(t, testenv.CLIProgram)}
}

func runProgram(t *testing.T, program, stdin string, arguments ...string) (code int, output string) {
	t.Helper()
	command := exec.CommandContext(must.Context(t, 3*time.Minute), program, arguments...)
	command.Stdin = strings.NewReader(stdin)
	text, err := command.CombinedOutput()
	if err != nil && !errors.As(err, new(*exec.ExitError)) {
		t.Fatal(err)
	}
	return command.ProcessState.ExitCode(), string(text)
}

func (x terminal) run(t *testing.T, stdin, arguments string) (code int, output string) {
	t.Helper()
	bridge := x.env.Bridges[0]
	return runProgram(t, x.cli, stdin,
		append([]string{"--bridge", bridge.Admin, "--token-file", bridge.AdminTokenFile},
			strings.Fields(arguments)...)...)
}

// expect runs the CLI and checks its exit code and output. A text that starts with "!" must not be in the output.
func (x terminal) expect(t *testing.T, stdin, arguments string, wantCode int, texts ...string) {
	t.Helper()
	code, output := x.run(t, stdin, arguments)
	t.Logf("$ fairlead %s\n%s", arguments, output)
	if code != wantCode {
		t.Errorf("fairlead %s: got exit code %d, want %d", arguments, code, wantCode)
	}
	for _, text := range texts {
		if text, isForbidden := strings.CutPrefix(text, "!"); strings.Contains(output, text) == isForbidden {
			t.Errorf("fairlead %s: output contains %q: %t", arguments, text, isForbidden)
		}
	}
}

// kubectl changes cluster n directly.
func (x terminal) kubectl(t *testing.T, n int, stdin, arguments string) string {
	t.Helper()
	code, output := runProgram(t, x.env.Kubectl, stdin,
		append([]string{"--kubeconfig", x.env.Clusters[n].Kubeconfig}, strings.Fields(arguments)...)...)
	if code != 0 {
		t.Fatalf("kubectl %s: %s", arguments, output)
	}
	return output
}

// installWebhook makes cluster n change the image of Deployments in a namespace and add a sidecar, on the given
// operations. It returns when the webhook is active.
func (x terminal) installWebhook(t *testing.T, n int, namespace, operations string) {
	const patch = `[{"op":"replace","path":"/spec/template/spec/containers/0/image","value":"mirror.example.com/web:1"},
		{"op":"add","path":"/spec/template/spec/initContainers","value":[{"name":"proxy","image":"proxy:1"}]}]`
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var review struct{ Request struct{ UID string } }
		if err := json.NewDecoder(r.Body).Decode(&review); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"apiVersion":"admission.k8s.io/v1","kind":"AdmissionReview","response":{"uid":%q,`+
			`"allowed":true,"patchType":"JSONPatch","patch":%q}}`, review.Request.UID,
			base64.StdEncoding.EncodeToString([]byte(patch)))
	}))
	t.Cleanup(server.Close)
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	x.kubectl(t, n, fmt.Sprintf(`
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata: {name: %[1]s}
webhooks:
  - name: mirror.example.com
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Ignore
    clientConfig: {url: %[2]q, caBundle: %[3]s}
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: %[1]s}}
    rules: [{apiGroups: [apps], apiVersions: [v1], resources: [deployments], operations: [%[4]s]}]
`, namespace, server.URL, base64.StdEncoding.EncodeToString(ca), operations), "apply -f -")
	must.NoError(t, testenv.Wait(must.Context(t, time.Minute), func(context.Context) error {
		output := x.kubectl(t, n, "", "-n "+namespace+" create deployment probe --image=web:1 --dry-run=server -o yaml")
		if !strings.Contains(output, "mirror.example.com") {
			return errors.New("the webhook is not active")
		}
		return nil
	}))
}
