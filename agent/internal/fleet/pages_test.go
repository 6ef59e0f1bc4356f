package fleet

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/agent/internal/session"
)

func TestAccountStatuses_ShowDynamicAndRejected(t *testing.T) {
	t.Parallel()
	p := newFixture(t)
	writeThreeKubeconfigs(p)
	p.writeFile("armory-agent.yml", `kubernetes: {accounts: [{name: own, kubeconfigFile: DIR/a.kubeconfig}]}`)
	p.start()
	p.fleet.mu.Lock()
	p.fleet.dynamicAccounts = map[string]config.Account{"given": {Name: "given", KubeconfigFile: p.path("b.kubeconfig"),
		Revision: 7}}
	p.fleet.mu.Unlock()
	p.fleet.applyConfig(t.Context(), p.loadConfig())

	all := withBridgeRejections(p.fleet.statuses(),
		map[string]session.Rejection{"own": {Reason: "its token is for others"}})
	list := toServerAccounts(all)
	if len(list) != 2 || list[0].Config.Name != "given" || !list[0].Config.Dynamic || list[1].Config.Dynamic {
		t.Errorf("%+v", list)
	}
	if !strings.Contains(list[1].State.Error, "the bridge rejected the account: its token is for others") {
		t.Errorf("%+v", list[1].State)
	}
	if counts := countByState(all); counts["served"] != 1 || counts["refused"] != 1 {
		t.Error(counts)
	}

	all = withBridgeRejections(p.fleet.statuses(), map[string]session.Rejection{"own": {IsWaiting: true}})
	if counts := countByState(all); counts["waiting"] != 1 || counts["refused"] != 0 {
		t.Errorf("with a waiting account: %v", counts)
	}
}
