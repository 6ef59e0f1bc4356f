package dynamicaccounts

import (
	"context"
	"database/sql"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

var adoptCount = flag.Int("adopt", 12, "how many accounts of Clouddriver's own are adopted")

// credentialVariants returns the ways to supply credentials that Clouddriver supports. Each variant is a set of
// overrides for a definition with an inline kubeconfig.
func (o *importFixture) credentialVariants(t *testing.T) []map[string]any {
	t.Helper()
	config, err := clientcmd.Load([]byte(o.rawKubeconfig))
	must.NoError(t, err)
	for _, cluster := range config.Clusters {
		cluster.CertificateAuthority = filepath.Join(t.TempDir(), "ca.pem") // kubeconfigs can reference files
		must.NoError(t, os.WriteFile(cluster.CertificateAuthority, cluster.CertificateAuthorityData, 0o600))
		cluster.CertificateAuthorityData = nil
	}
	file := filepath.Join(t.TempDir(), "kubeconfig")
	must.NoError(t, clientcmd.WriteToFile(*config, file))
	line, err := yaml.YAMLToJSON([]byte(o.rawKubeconfig)) // a secret reference must be one line
	must.NoError(t, err)
	// The noop secret engine returns its parameter, whose name differs between releases.
	secret := url.QueryEscape(string(line))
	variants := []map[string]any{
		{},
		{"kubeconfigContents": nil, "kubeconfigFile": file},
		{"kubeconfigContents": "secret://noop?v=" + secret + "&=" + secret},
		o.gkeVariant(t),
	}
	if testenv.CanMount() {
		variants = append(variants, map[string]any{"kubeconfigContents": nil, "serviceAccount": true})
	} else {
		t.Log("without accounts with the service account of Clouddriver's pod: this user may not mount")
	}
	return variants
}

// gkeVariant returns overrides for an account that authenticates with gcloud's exec plugin. Clouddriver's kubectl runs
// a fake plugin that prints the token from its environment. Agents do not run the plugin.
func (o *importFixture) gkeVariant(t *testing.T) map[string]any {
	t.Helper()
	_, token := withGKEPlugin(t, o.rawKubeconfig)
	kubeconfig, _ := withGKEPlugin(t, o.rawKubeconfig, api.ExecEnvVar{Name: "CLOUDSDK_AUTH_ACCESS_TOKEN", Value: token})
	programs := t.TempDir()
	for name, script := range map[string]string{
		"kubectl": `PATH="` + programs + `:$PATH" exec "` + o.Kubectl + `" "$@"`,
		"gke-gcloud-auth-plugin": `printf '{"apiVersion": "client.authentication.k8s.io/v1beta1", ` +
			`"kind": "ExecCredential", "status": {"token": "%s"}}' "$CLOUDSDK_AUTH_ACCESS_TOKEN"`,
	} {
		must.NoError(t, os.WriteFile(filepath.Join(programs, name), []byte("#!/bin/sh\n"+script+"\n"), 0o700))
	}
	return map[string]any{"kubeconfigContents": kubeconfig, "kubectlExecutable": filepath.Join(programs, "kubectl")}
}

// storeMixedAccounts stores count accounts, cycling through the credential variants.
func (o *importFixture) storeMixedAccounts(t *testing.T, count int) (names []string) {
	t.Helper()
	variants := o.credentialVariants(t)
	db, err := sql.Open("mysql", o.MySQL.DSN)
	must.NoError(t, err)
	defer db.Close()
	for i := range count {
		name := fmt.Sprintf("adopt-%03d", i)
		overrides := maps.Clone(variants[i%len(variants)])
		overrides["cacheIntervalSeconds"] = 3600
		body, err := json.Marshal(o.definition(name, overrides))
		must.NoError(t, err)
		_, err = db.ExecContext(t.Context(), `INSERT INTO accounts (id, type, body, created_at, last_modified_at, last_modified_by) VALUES (?, 'kubernetes', ?, 1, 1, 'x')`, name, body)
		must.NoError(t, err)
		names = append(names, name)
	}
	return names
}

// testAdopt moves accounts to agents and back while pipelines deploy to them.
func (o *importFixture) testAdopt(t *testing.T) {
	program := testenv.Program(t, testenv.CLIProgram)
	fairlead := func(ctx context.Context, arguments ...string) (string, error) {
		c := exec.CommandContext(ctx, program, arguments...)
		c.Env = append(os.Environ(), "FAIRLEAD_BRIDGE="+o.Bridges[0].Admin,
			"FAIRLEAD_ADMIN_TOKEN_FILE="+o.Bridges[0].AdminTokenFile)
		out, err := c.CombinedOutput()
		return string(out), err
	}
	names := o.storeMixedAccounts(t, *adoptCount)
	ctx := must.Context(t, 5*time.Minute+time.Duration(len(names))*4*time.Second)
	for _, name := range names {
		o.awaitServedBy(ctx, t, name, "kubectl")
	}
	o.storeAccount(ctx, t, "runs-program", map[string]any{"kubeconfigContents": withUnsupportedExecPlugin(t,
		o.rawKubeconfig)})
	o.awaitServedBy(ctx, t, "runs-program", "kubectl")
	plan, err := fairlead(ctx, "adopt", "--accounts", "adopt-*,runs-program")
	want := fmt.Sprintf("%d ready, 0 already moved, 1 blocked.", len(names))
	if err == nil || !strings.Contains(plan, want) || !strings.Contains(plan, "runs-program") {
		t.Fatalf("want %q and exit code 6: %v\n%s", want, err, plan)
	}

	deployCtx, stop := context.WithCancel(ctx)
	var deployed atomic.Int64
	var pipelines sync.WaitGroup
	for worker := range 2 {
		pipelines.Go(func() {
			for n := worker; deployCtx.Err() == nil; n += 2 {
				if err := o.deploy(ctx, names[n%len(names)]); err != nil {
					t.Errorf("deploy while accounts move: %v", err)
					return
				}
				deployed.Add(1)
			}
		})
	}
	start := time.Now()
	output, err := fairlead(ctx, "adopt", "--apply", "--accounts", "adopt-*",
		"--wave", strconv.Itoa((len(names)+2)/3), "--soak", "2s")
	t.Logf("%d accounts in %s, %d deploys meanwhile:\n%s", len(names), time.Since(start).Round(time.Millisecond),
		deployed.Load(), output)
	if err != nil || strings.Count(output, " usable after ") != 3 {
		t.Errorf("want three waves: %v", err)
	}
	for _, name := range names {
		o.awaitServedBy(ctx, t, name, "agent")
	}
	if rerunOutput, err := fairlead(ctx, "adopt", "--apply", "--accounts", "adopt-*", "--soak", "0s"); err != nil ||
		!strings.Contains(rerunOutput, fmt.Sprintf("(%d already moved,", len(names))) {
		t.Errorf("again: %v\n%s", err, rerunOutput)
	}
	rollbackOutput, err := fairlead(ctx, "adopt", "--rollback", "--yes")
	if err != nil || !strings.Contains(rollbackOutput, fmt.Sprintf("%d of %[1]d accounts moved back", len(names))) {
		t.Errorf("back: %v\n%s", err, rollbackOutput)
	}
	for _, name := range names {
		o.awaitServedBy(ctx, t, name, "kubectl")
	}
	stop()
	pipelines.Wait()
	t.Logf("%d deploys in all", deployed.Load())
}
