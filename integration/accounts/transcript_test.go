package accounts

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

var update = flag.Bool("update", false, "write the transcript in testdata/rotation.md again")

// transcript is what was done and what was answered, word for word but for what differs each time.
type transcript struct{ lines []string }

func (r *transcript) did(format string, arguments ...any) {
	r.lines = append(r.lines, fmt.Sprintf(format, arguments...))
}

// run runs kubectl, and writes down its command line and its answer once it is as wanted.
func (r *transcript) run(ctx context.Context, s *site, kubeconfig, shown, want string, arguments ...string) {
	s.t.Helper()
	var said string
	must.NoError(s.t, testenv.Wait(ctx, func(ctx context.Context) error {
		out, err := exec.CommandContext(ctx, s.Kubectl,
			append([]string{"--kubeconfig", kubeconfig}, arguments...)...).CombinedOutput()
		if said = strings.TrimSpace(string(out)); !strings.Contains(said, want) {
			return fmt.Errorf("kubectl says %q (%w), want %q", said, err, want)
		}
		return nil
	}))
	r.did("$ kubectl %s%s", shown, strings.Join(arguments, " "))
	r.did("%s", said)
}

// rotated rotates the credentials of the account's cluster in Vault, and takes those away that were in use.
func (s *site) rotated(t *testing.T) {
	ctx := must.Context(t, 2*time.Minute)
	r := &transcript{}
	before := s.relists(ctx)
	said := len(logOf(t, s.Agents[0].Log))
	former := filepath.Join(t.TempDir(), "former.yml")
	must.NoError(t, os.WriteFile(former, s.kubeconfigInVault(), 0o600))
	r.run(ctx, s, former, "--kubeconfig former.yml ", "yes", "auth", "can-i", "create", "deployments")
	r.did("> POST /v1/secret/data/clusters/second {\"data\": {\"kubeconfig\": \"…\"}}    # to Vault: for the service account vaulted-two")
	r.did("< version %v", s.putKubeconfigOf(1, "vaulted-two"))
	began := time.Now()
	r.run(ctx, s, s.Clusters[1].Kubeconfig, "", "deleted", "delete", "serviceaccount", "vaulted-one",
		"--namespace=kube-system")
	r.run(ctx, s, former, "--kubeconfig former.yml ", "Unauthorized", "auth", "can-i", "create", "deployments")
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error { return s.deploy(ctx, "vaulted", 1, "two") }))
	t.Logf("deployed %s after the former service account was deleted", time.Since(began).Round(time.Millisecond))
	line := regexp.MustCompile(`level=INFO msg="credentials changed" account=vaulted .*`).FindString(logOf(t,
		s.Agents[0].Log)[said:])
	if line == "" {
		t.Error("the agent does not say that the credentials have changed")
	}
	r.did("%s", line)
	r.did("deploy through Clouddriver to account vaulted: SUCCEEDED")
	var accounts []struct {
		Config struct{ Name string }
		State  struct{ Name, Error string }
	}
	must.NoError(t, s.ask(ctx, 0, "/accounts", &accounts))
	r.did("> GET /accounts                            # to the agent")
	for _, a := range accounts {
		if a.Config.Name == "vaulted" {
			r.did("< %s: %s%s", a.Config.Name, a.State.Name, a.State.Error)
		}
	}
	relisted := 0
	for watch, n := range s.relists(ctx) {
		if n != before[watch] {
			relisted++
			t.Errorf("watch %s was listed %d times, before %d", watch, n, before[watch])
		}
	}
	r.did("> GET /watches\n< vaulted: %d of its watches were listed anew", relisted)
	r.isDocumented(t, filepath.Join("testdata", "rotation.md"))
}

// isDocumented compares the transcript with the one on a page, or writes it there.
func (r *transcript) isDocumented(t *testing.T, file string) {
	t.Helper()
	page, err := os.ReadFile(file)
	must.NoError(t, err)
	const begin, end = "<!-- rotation -->\n", "<!-- /rotation -->"
	before, rest, found := strings.Cut(string(page), begin)
	was, after, closed := strings.Cut(rest, end)
	if !found || !closed {
		t.Fatalf("%s has no place for the transcript", file)
	}
	var text strings.Builder
	for line := range strings.Lines(strings.Join(r.lines, "\n") + "\n") {
		text.WriteString("    " + line)
	}
	switch {
	case was == text.String():
	case *update:
		must.NoError(t, os.WriteFile(file, []byte(before+begin+text.String()+end+after), 0o600))
	default:
		t.Errorf("%s shows another transcript; go test -update writes it. This one was\n%s", file, text.String())
	}
}
