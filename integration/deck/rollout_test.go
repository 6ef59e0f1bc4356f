package deck

import (
	"testing"

	"github.com/fairlead/fairlead/integration/internal/orca"
)

const consoleLink = ` a[href*="/console/rollouts/"]`

func TestRollout_ShowsProgressAndRollbackAfterCancel(t *testing.T) {
	f := newFixture(t, object{"waves": waves("5s", "10m"), "autoRollback": true})
	plugin, execution := f.start(withPlugin, deployStage(group, deployment(newImage)))
	plugin.expect(rolloutCard, "2 of 4 clusters changed", "Running", "Wave 2 of 3: soaking", "2 Pending", canary,
		oldImage, newImage)
	plugin.expect(stageTabs+" li:first-child .active", "Rollout")
	plugin.inspect("running")
	f.awaitImage(newImage, canary, "eu-west")
	f.awaitImage(oldImage, "us-east", remote)

	// Deck itself shows nothing about a Clouddriver task that has not ended.
	stock := f.browse(withoutPlugin, stageRoute(execution))
	stock.expect(executionStatus, "RUNNING")
	stock.expect(stageTabs+" .active", "Deploy Status")
	stock.expectAbsent(stageTabs, "Rollout")
	stock.inspect("running")

	plugin.cancel()
	plugin.expect(rolloutCard, "2 of 4 clusters changed, 2 restored", "Rolled back", "canceled by developer")
	plugin.inspect("canceled")
	f.awaitImage(oldImage, members...)
	stock.expect(executionStatus, orca.Canceled)
	stock.inspect("canceled")
	f.checkTaskHasNoLiveValue(execution)
}

func TestRollout_NamesSkippedCluster(t *testing.T) {
	f := newFixture(t, object{"waves": waves("0s", "0s"), "skipAbsent": true})
	f.stopAgent(remote)
	plugin, execution := f.start(withPlugin, deployStage(group, deployment(newImage)))
	plugin.expect(executionStatus, orca.Succeeded)
	plugin.expect(rolloutCard, "3 of 4 clusters changed", "Partial", "Skipped in "+remote)
	plugin.inspect("partial")
	f.awaitImage(newImage, canary, "eu-west", "us-east")
	f.awaitImage(oldImage, remote)

	stock := f.browse(withoutPlugin, stageRoute(execution))
	stock.expect(stageEvents, "PartialRollout", "3 of 4 clusters", remote, canary+": Scaled")
	stock.inspect("partial")
}

func TestRollout_SeparatesCauseFromOutcome(t *testing.T) {
	f := newFixture(t, object{"waves": waves("0s", "0s"), "settle": "20s", "autoRollback": true})
	plugin, execution := f.start(withPlugin, deployStage(group, deployment(crashImage)))
	plugin.expect(executionStatus, orca.Terminal)
	plugin.expect(rolloutCard, "1 of 4 clusters changed, 1 restored", "Rolled back", "Failed in "+canary, "exit code 1")
	plugin.expect(rolloutCard+consoleLink, "console")
	plugin.inspect("failed")
	f.awaitImage(oldImage, members...)

	stock := f.browse(withoutPlugin, stageRoute(execution))
	stock.expect(stageError+" strong", "Cause", "Outcome")
	stock.expect(stageError+" li", canary, "exit code 1")
	stock.expect(stageError+consoleLink, "console")
	stock.inspect("failed")
	f.checkTaskHasNoLiveValue(execution)
}

func TestRollout_HasTabOnScaleStage(t *testing.T) {
	f := newFixture(t, object{"waves": waves("0s", "0s")})
	plugin, _ := f.start(withPlugin, scaleStage(group))
	plugin.expect(executionStatus, orca.Succeeded)
	plugin.expect(rolloutCard, "4 of 4 clusters changed", "Complete", "Scale")
	plugin.inspect("scale")
}

func TestSingleAccount_ShowsWhyStageIsWaiting(t *testing.T) {
	f := newFixture(t, object{})
	stock, execution := f.start(withoutPlugin, deployStage(canary, deployment(crashImage)))
	stock.expect(stageEvents, "Waiting", "exit code 1")
	stock.inspect("waiting")

	plugin := f.browse(withPlugin, stageRoute(execution))
	plugin.expect(stageEvents, "Waiting", "exit code 1")
	plugin.expectAbsent(stageTabs, "Rollout")
	plugin.inspect("waiting")
}
