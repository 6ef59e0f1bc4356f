package group

import (
	"cmp"
	"context"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/internal/testing/must"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

type stageReport = clouddriverv1.ReportStageRequest

const maxCancelDelay = 15 * time.Second

// reportStages acts as the plugin of another bridge for a time. The stage is running unless report says otherwise.
func (w *fixture) reportStages(t *testing.T, d time.Duration, report *stageReport) {
	t.Helper()
	g := w.groups()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second) {
		list, err := g.ListOverdueStages(t.Context())
		must.NoError(t, err)
		for _, s := range list.GetStages() {
			expectText(t, s.GetUser()+" "+s.GetStageId()+" "+s.GetSubmitTaskId(), "ada stage 3")
			m := &stageReport{RolloutId: s.GetRolloutId(), ExecutionStatus: "RUNNING", StageStatus: "RUNNING",
				SubmitTaskStatus: "SUCCEEDED"}
			proto.Merge(m, report)
			must.NoError(t, g.ReportStage(t.Context(), m))
		}
	}
}

// runInCanary runs a subtest while a rollout from image 1 to image 2 waits for its canary. Orca has just polled it.
func runInCanary(t *testing.T, name string, test func(t *testing.T, w *fixture, owner *fakeBridge)) {
	t.Helper()
	runWithAutoRollback(t, name, func(t *testing.T, w *fixture) {
		owner, ctx := w.newCrashableBridge(t)
		ctx, cancel := context.WithCancel(ctx)
		defer time.Sleep(time.Minute)
		defer cancel()
		go func() { _ = w.groups().Reverter.Run(t.Context()) }()
		go func() { _ = w.groups().Supervisor.RunCleanup(t.Context()) }()
		time.Sleep(time.Second)
		w.setBehavior("shop-00", crashingImage)
		s := deployStage(applyWeb("2")).inPipeline(longExecutionHeader())
		go func() { _, _ = s.call(ctx, owner.groups()) }()
		time.Sleep(2 * time.Second)
		w.pollTask(t, s, time.Second)
		w.expect(t, webKey, "2 1 1", imageField)
		test(t, w, owner)
	})
}

// longExecutionHeader returns a header that does not fit its column.
func longExecutionHeader() string { return strings.Repeat("e", 60) + ":stage:3" }

func (w *fixture) expectReason(t *testing.T, want string) {
	t.Helper()
	s := w.newestRollout(t)
	expectText(t, s.State+" "+string(s.ReasonCode)+" "+s.Reason, strings.Split(want, "|")...)
}

func TestReportStage_RollsBackWhenStageEnds(t *testing.T) {
	for want, report := range map[string]*stageReport{
		"stopped PipelineCanceled|canceled by bob": {Canceled: true, CanceledBy: "\nbob"},
		"stopped PipelineCanceled|unknown user":    {Canceled: true, ExecutionStatus: "PAUSED", AgeMs: 19_000},
		"stopped StageTimedOut":                    {TimedOut: true, StageStatus: "FAILED_CONTINUE"},
		"stopped StageEnded|SKIPPED":               {StageStatus: "SKIPPED"},
		"stopped StageEnded|another branch":        {ExecutionStatus: "TERMINAL"},
	} {
		for name, isKilled := range map[string]bool{"with owner": false, "without owner": true} {
			runInCanary(t, want+" "+name, func(t *testing.T, w *fixture, owner *fakeBridge) {
				if isKilled {
					w.withLock(owner.crash)
				}
				w.reportStages(t, maxCancelDelay, report)
				w.expect(t, webKey, "1 1 1", imageField)
				w.expectReason(t, want)
			})
		}
		runAfterRollout(t, want+" in Orca's wait", func(t *testing.T, w *fixture) {
			w.setBehavior("shop-01", crashingImage)
			w.pollAs(t, waitTask, "deployment web")
			w.setBehavior("shop-01", "")
			w.reportStages(t, maxCancelDelay, report)
			w.expect(t, webKey, "0 0 0", imageField)
			w.expectReason(t, want)
		})
	}
}

func TestReportStage_KeepsPausedPipeline(t *testing.T) {
	paused := &stageReport{ExecutionStatus: "PAUSED", StageStatus: "PAUSED"}
	for want, next := range map[string]*stageReport{"complete": {}, "StageAbandoned": {ExecutionStatus: "UNKNOWN"}} {
		runInCanary(t, want, func(t *testing.T, w *fixture, _ *fakeBridge) {
			w.reportStages(t, 10*time.Second, paused)
			w.setBehavior("shop-00", "")
			w.reportStages(t, time.Hour, paused)
			w.expect(t, webKey, "2 1 1", imageField)
			w.expectReason(t, "running Paused|the pipeline is paused")
			w.reportStages(t, 16*time.Minute, next)
			w.expectReason(t, want)
		})
	}
	for _, report := range []*stageReport{paused, {}} {
		runAfterRollout(t, "Orca's wait is "+cmp.Or(report.GetStageStatus(), "slow"), func(t *testing.T, w *fixture) {
			w.setBehavior("shop-01", crashingImage)
			w.pollAs(t, waitTask, "deployment web")
			w.setBehavior("shop-01", "")
			w.reportStages(t, 2*time.Hour, report)
			w.pollAs(t, waitTask, "deployment web")
			w.expectReason(t, "complete")
		})
	}
}

func TestReportStage_CountsRunningStageAsPoll(t *testing.T) {
	runInCanary(t, "long backoff", func(t *testing.T, w *fixture, _ *fakeBridge) {
		for range 30 {
			w.reportStages(t, time.Second, &stageReport{})
			w.expectReason(t, "running Progressing")
		}
		w.setBehavior("shop-00", "")
		w.reportStages(t, 3*time.Minute, &stageReport{})
		w.expectReason(t, "complete")
	})
}

func TestReportStage_IgnoresInconclusiveReports(t *testing.T) {
	for name, report := range map[string]*stageReport{
		"outdated":        {AgeMs: 5000},
		"unknown status":  {StageStatus: "OTHER"},
		"restarted stage": {SubmitTaskStatus: "NOT_STARTED"},
		"previous run":    {StageStatus: "TERMINAL", ClouddriverTask: "earlier"},
		"unknown rollout": {RolloutId: "other", Canceled: true},
		"near its timeout": {Timeline: &clouddriverv1.StageTimeline{StageId: "stage",
			Stages: []*clouddriverv1.StageTimeline_Stage{
				{Id: "stage", Status: "RUNNING", TimeoutMs: new(int64(1000))}}}},
	} {
		runInCanary(t, name, func(t *testing.T, w *fixture, _ *fakeBridge) {
			w.reportStages(t, 30*time.Second, report)
			w.expectReason(t, "running Paused|Orca stopped polling")
		})
	}
}

func TestReportStage_KeepsReleaseOfRestartedStage(t *testing.T) {
	runInCanary(t, "same manifests", func(t *testing.T, w *fixture, _ *fakeBridge) {
		first := w.newestRollout(t).ID
		s := deployStage(applyWeb("2")).inPipeline(longExecutionHeader())
		w.pollTask(t, s, time.Hour)
		w.start(t, s)
		w.reportStages(t, maxCancelDelay, &stageReport{ClouddriverTask: "task-" + s.id})
		w.withLock(func() { expectText(t, w.journal[first].StopReason, "restarted") })
		w.setBehavior("shop-00", "")
		time.Sleep(5 * time.Minute)
		w.expectReason(t, "complete")
		w.expect(t, webKey, "2 2 2", imageField)
	})
}
