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

// transcript records commands and responses verbatim, except for the parts that vary between runs.
type transcript struct{ lines []string }

func (r *transcript) addf(format string, arguments ...any) {
	r.lines = append(r.lines, fmt.Sprintf(format, arguments...))
}

// runKubectl retries a kubectl command until its output contains want, and records the command and the output.
func (r *transcript) runKubectl(ctx context.Context, s *fixture, kubeconfig, displayFlags, want string,
	arguments ...string) {
	s.t.Helper()
	var output string
	must.NoError(s.t, testenv.Wait(ctx, func(ctx context.Context) error {
		out, err := exec.CommandContext(ctx, s.Kubectl,
			append([]string{"--kubeconfig", kubeconfig}, arguments...)...).CombinedOutput()
		if output = strings.TrimSpace(string(out)); !strings.Contains(output, want) {
			return fmt.Errorf("kubectl says %q (%w), want %q", output, err, want)
		}
		return nil
	}))
	r.addf("$ kubectl %s%s", displayFlags, strings.Join(arguments, " "))
	r.addf("%s", output)
}

// testCredentialRotation rotates the account's credentials in Vault and revokes the previous credentials.
func (s *fixture) testCredentialRotation(t *testing.T) {
	ctx := must.Context(t, 2*time.Minute)
	r := &transcript{}
	before := s.relistCounts(ctx)
	logOffset := len(readLog(t, s.Agents[0].Log))
	previous := filepath.Join(t.TempDir(), "former.yml")
	must.NoError(t, os.WriteFile(previous, s.kubeconfigInVault(), 0o600))
	r.runKubectl(ctx, s, previous, "--kubeconfig former.yml ", "yes", "auth", "can-i", "create", "deployments")
	r.addf("> POST /v1/secret/data/clusters/second {\"data\": {\"kubeconfig\": \"…\"}}    # to Vault: for the service account vaulted-two")
	r.addf("< version %v", s.storeKubeconfig(1, "vaulted-two"))
	start := time.Now()
	r.runKubectl(ctx, s, s.Clusters[1].Kubeconfig, "", "deleted", "delete", "serviceaccount", "vaulted-one",
		"--namespace=kube-system")
	r.runKubectl(ctx, s, previous, "--kubeconfig former.yml ", "Unauthorized", "auth", "can-i", "create", "deployments")
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error { return s.deploy(ctx, "vaulted", 1, "two") }))
	t.Logf("deployed %s after the former service account was deleted", time.Since(start).Round(time.Millisecond))
	line := regexp.MustCompile(`level=INFO msg="credentials changed" account=vaulted .*`).FindString(readLog(t,
		s.Agents[0].Log)[logOffset:])
	if line == "" {
		t.Error("the agent does not say that the credentials have changed")
	}
	r.addf("%s", line)
	r.addf("deploy through Clouddriver to account vaulted: SUCCEEDED")
	var accounts []struct {
		Config struct{ Name string }
		State  struct{ Name, Error string }
	}
	must.NoError(t, s.getFromAgent(ctx, 0, "/accounts", &accounts))
	r.addf("> GET /accounts                            # to the agent")
	for _, a := range accounts {
		if a.Config.Name == "vaulted" {
			r.addf("< %s: %s%s", a.Config.Name, a.State.Name, a.State.Error)
		}
	}
	relisted := 0
	for watch, n := range s.relistCounts(ctx) {
		if n != before[watch] {
			relisted++
			t.Errorf("watch %s was listed %d times, before %d", watch, n, before[watch])
		}
	}
	r.addf("> GET /watches\n< vaulted: %d of its watches were listed anew", relisted)
	r.compareGolden(t, filepath.Join("testdata", "rotation.md"))
}

// compareGolden compares the transcript with the copy in a file. With -update, it rewrites that copy.
func (r *transcript) compareGolden(t *testing.T, file string) {
	t.Helper()
	page, err := os.ReadFile(file)
	must.NoError(t, err)
	const begin, end = "<!-- rotation -->\n", "<!-- /rotation -->"
	before, rest, found := strings.Cut(string(page), begin)
	golden, after, closed := strings.Cut(rest, end)
	if !found || !closed {
		t.Fatalf("%s has no place for the transcript", file)
	}
	var text strings.Builder
	for line := range strings.Lines(strings.Join(r.lines, "\n") + "\n") {
		text.WriteString("    " + line)
	}
	switch {
	case golden == text.String():
	case *update:
		must.NoError(t, os.WriteFile(file, []byte(before+begin+text.String()+end+after), 0o600))
	default:
		t.Errorf("%s shows another transcript; go test -update writes it. This one was\n%s", file, text.String())
	}
}
