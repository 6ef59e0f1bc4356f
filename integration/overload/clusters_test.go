package overload

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// fakeClusters are fake API servers that send oversized responses. Each is an account of the agent.
type fakeClusters struct {
	dir      string
	accounts []any
}

// podListPrefix is the start of a pod list. Each case appends the rest of the first pod.
const podListPrefix = `{"kind":"PodList","apiVersion":"v1","metadata":{"resourceVersion":"1"},"items":[{"metadata":{"name":"p","namespace":"n","uid":"u","resourceVersion":"1"`

func newFakeClusters(t *testing.T) *fakeClusters {
	t.Helper()
	c := &fakeClusters{dir: t.TempDir()}
	c.add(t, "answer", "/api/v1", func(w io.Writer) {
		_, _ = io.CopyN(w, spaceReader{}, 10*limits.ResponseBytes)
	})
	c.add(t, "object", "/api/v1/pods", func(w io.Writer) {
		_, _ = io.WriteString(w, podListPrefix+`,"annotations":{"a":"`)
		_, _ = io.CopyN(w, spaceReader{}, 10*limits.ObjectBytes)
		_, _ = io.WriteString(w, `"}}}]}`)
	})
	c.add(t, "depth", "/api/v1/pods", func(w io.Writer) {
		_, _ = io.WriteString(w, podListPrefix+`},"spec":`+strings.Repeat(`{"a":`, 10*limits.ObjectDepth)+"1"+
			strings.Repeat("}", 10*limits.ObjectDepth)+"}]}")
	})
	c.add(t, "owners", "/api/v1/pods", func(w io.Writer) {
		_, _ = io.WriteString(w, podListPrefix+`,"ownerReferences":[`)
		for i := range 10 * limits.RelatedResources {
			_, _ = fmt.Fprintf(w, `{"apiVersion":"v1","kind":"ConfigMap","name":"o%d","uid":"u"},`, i)
		}
		_, _ = io.WriteString(w, `{"apiVersion":"v1","kind":"ConfigMap","name":"o","uid":"u"}]}}]}`)
	})
	return c
}

// defaultResponses are the minimal responses that every fake cluster serves.
var defaultResponses = map[string]string{
	"/version": `{"major":"1","minor":"34","gitVersion":"v1.34.0"}`,
	"/api":     `{"kind":"APIVersions","versions":["v1"]}`,
	"/apis":    `{"kind":"APIGroupList","apiVersion":"v1","groups":[]}`,
	"/api/v1": `{"kind":"APIResourceList","groupVersion":"v1","resources":[{"name":"pods","singularName":"pod","namespaced":true,"kind":"Pod","verbs":["get","list","watch"]},
{"name":"namespaces","singularName":"namespace","namespaced":false,"kind":"Namespace","verbs":["get","list","watch"]}]}`,
	"/api/v1/namespaces": `{"kind":"NamespaceList","apiVersion":"v1","metadata":{"resourceVersion":"1"},"items":[]}`,
	"/api/v1/pods":       `{"kind":"PodList","apiVersion":"v1","metadata":{"resourceVersion":"1"},"items":[]}`,
}

// add starts a fake cluster that serves path with respond.
func (c *fakeClusters) add(t *testing.T, name, path string, respond func(io.Writer)) {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		text, known := defaultResponses[r.URL.Path]
		switch {
		case r.URL.Query().Get("watch") != "":
			w.WriteHeader(http.StatusOK)
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		case r.URL.Path == path:
			respond(w)
		case known:
			_, _ = io.WriteString(w, text)
		default:
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	t.Cleanup(server.Close)
	config := api.NewConfig()
	config.Clusters["c"] = &api.Cluster{Server: server.URL}
	config.Contexts["c"] = &api.Context{Cluster: "c"}
	config.CurrentContext = "c"
	file := filepath.Join(c.dir, name)
	must.NoError(t, clientcmd.WriteToFile(*config, file))
	c.accounts = append(c.accounts, map[string]any{"name": name, "kubeconfigFile": file, "kinds": []any{"pod"}})
}

func (c *fakeClusters) configure(config map[string]any) {
	kubernetes := config["kubernetes"].(map[string]any)
	kubernetes["accounts"] = append(kubernetes["accounts"].([]any), c.accounts...)
}

func (c *fakeClusters) cases(p *fixture) []limitCase {
	problem := func(account, part string) func(context.Context) (string, error) {
		return func(ctx context.Context) (string, error) { return p.awaitProblem(ctx, account, part) }
	}
	return []limitCase{
		{"ResponseBytes", problem("answer", "bytes"), []string{fmt.Sprint(limits.ResponseBytes)}},
		{"ObjectBytes", problem("object", "bytes"), []string{fmt.Sprint(limits.ObjectBytes)}},
		{"ObjectDepth", problem("depth", "nest"), []string{fmt.Sprint(limits.ObjectDepth)}},
		{"RelatedResources", p.logWaiter("too many references"), []string{"more than 1000 owners"}},
		{"ConfigurationValues", c.runAliasBomb, []string{"more than 1000000 values after expanding aliases"}},
	}
}

// logWaiter returns a function that waits for a line of the agent's log that contains part.
func (p *fixture) logWaiter(part string) func(context.Context) (string, error) {
	return func(ctx context.Context) (message string, err error) {
		err = testenv.Wait(ctx, func(context.Context) error {
			content, err := os.ReadFile(p.Agents[0].Log)
			if err != nil {
				return err
			}
			for line := range strings.Lines(string(content)) {
				if strings.Contains(line, part) {
					message = line
					return nil
				}
			}
			return fmt.Errorf("the agent does not say %q", part)
		})
		return message, err
	}
}

// runAgent runs an agent with a configuration until its output contains until or it exits, and returns the output.
func (c *fakeClusters) runAgent(ctx context.Context, text, until string) (string, error) {
	folder, err := os.MkdirTemp(c.dir, "agent-")
	if err != nil {
		return "", err
	}
	program, err := testenv.FindProgram(ctx, folder, testenv.AgentProgram)
	if err != nil {
		return "", err
	}
	file := filepath.Join(folder, "agent.yml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		return "", err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	command := exec.CommandContext(ctx, program, "--config", file)
	out, in, err := os.Pipe()
	if err != nil {
		return "", err
	}
	defer func() { _ = out.Close() }()
	command.Stdout, command.Stderr = in, in
	err = command.Start()
	_ = in.Close() // the child process has its own copy
	if err != nil {
		return "", err
	}
	var message strings.Builder
	buffer := make([]byte, 32<<10)
	for !strings.Contains(message.String(), until) {
		n, err := out.Read(buffer)
		message.Write(buffer[:n])
		if err != nil {
			break
		}
	}
	cancel()
	_ = command.Wait() // the error reports the kill
	return message.String(), nil
}

// runAliasBomb runs an agent with a configuration whose nested YAML aliases expand to too many values.
func (c *fakeClusters) runAliasBomb(ctx context.Context) (string, error) {
	var text strings.Builder
	text.WriteString("a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n")
	for i := range 6 {
		fmt.Fprintf(&text, "a%d: &a%d [%s]\n", i+1, i+1,
			strings.TrimSuffix(strings.Repeat(fmt.Sprintf("*a%d, ", i), 10), ", "))
	}
	return c.runAgent(ctx, text.String(), "after expanding aliases")
}
