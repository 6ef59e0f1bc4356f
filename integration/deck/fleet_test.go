package deck

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/chromedp/chromedp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/simulation"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

const (
	fakeClusterCount = 1000
	// maxExecutionBytes is less than one line for each cluster.
	maxExecutionBytes = 64 << 10
)

func TestFleet_ShowsRolloutToThousandFakeClusters(t *testing.T) {
	t.Parallel() // As the only parallel test, it runs last, so its accounts do not slow down the others.
	f := newFixture(t, object{})
	f.startFakeClusters()
	f.setGroup("stores", object{"accounts": []string{"store-*"},
		"waves": []object{{"size": 1, "soak": "0s"}, {"size": "10%"}, {"size": "40%", "soak": "20s"}}})
	plugin, execution := f.start(withPlugin, deployStage("stores", deployment(newImage)))
	plugin.expect(rolloutCard, "of 1,000 clusters changed", "99 healthy", "1,000 clusters to update", oldImage)
	plugin.inspect("fleet-running")

	plugin.expect(executionStatus, orca.Succeeded)
	plugin.expect(rolloutCard, "1,000 of 1,000 clusters changed", "Complete")
	plugin.do(chromedp.SendKeys(chromedp.CSS(rolloutCard+" input[type=search]"), "0777"))
	plugin.expect(rolloutCard, "1 matching cluster store-0777 Healthy")
	plugin.inspect("fleet")
	// Each of Deck's polls makes Fiat resolve all accounts, so only one Deck stays open.
	plugin.do(chromedp.Navigate("about:blank"))

	stock := f.browse(withoutPlugin, stageRoute(execution))
	stock.expect(stagePanel, "Deployment", "stable")
	stock.inspect("fleet")

	var stored json.RawMessage
	must.NoError(t, f.Orca.REST(testenv.AdminUser).Get(t.Context(), "/pipelines/"+execution, &stored))
	if t.Logf("the execution has %d bytes", len(stored)); len(stored) > maxExecutionBytes {
		t.Errorf("want at most %d bytes", maxExecutionBytes)
	}
}

// startFakeClusters connects fake clusters with the canary's Deployment, each with a real agent session.
func (f *fixture) startFakeClusters() {
	t, dir := f.t, f.t.TempDir()
	client, err := f.Kube(f.clusterIndex(canary))
	must.NoError(t, err)
	deployed, err := client.AppsV1().Deployments(namespace).Get(t.Context(), "web", metav1.GetOptions{})
	must.NoError(t, err)
	seed := simulation.Seed{Manifest: []byte(deployed.Annotations[corev1.LastAppliedConfigAnnotation])}
	for i := range fakeClusterCount {
		seed.Clusters = append(seed.Clusters, fmt.Sprintf("store-%04d", i+1))
	}
	input, err := json.Marshal(simulation.Fleet{ReadyDelay: time.Second, Deployments: []simulation.Seed{seed}})
	must.NoError(t, err)
	must.NoError(t, os.WriteFile(filepath.Join(dir, "fleet.json"), input, 0o600))
	token, err := f.admin.CreateToken(t.Context(),
		connect.NewRequest(&adminv1.CreateTokenRequest{Accounts: []string{"store-*"}}))
	must.NoError(t, err)
	must.NoError(t, os.WriteFile(filepath.Join(dir, "token"), []byte(token.Msg.GetToken()), 0o600))

	agents := exec.CommandContext(t.Context(), testenv.Program(t, testenv.FleetProgram), "simulated",
		"-address="+f.Bridges[0].Agents, "-pin="+token.Msg.GetCaPin(), "-token-file=token", "-input=fleet.json")
	log, err := os.Create(filepath.Join(f.Dir(), "logs", "agent-fleet.log"))
	must.NoError(t, err)
	defer log.Close()
	agents.Dir, agents.Stderr = dir, log
	agents.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must.NoError(t, agents.Start())
	t.Cleanup(func() { _ = agents.Wait() }) // The end of the test kills the process.
	f.wait(func(ctx context.Context) error {
		accounts, err := f.RESTAs(testenv.AdminUser).Accounts(ctx)
		for _, name := range seed.Clusters {
			if err == nil && !slices.Contains(accounts, name) {
				return fmt.Errorf("%s is not among Clouddriver's %d accounts", name, len(accounts))
			}
		}
		return err
	})
}
