package agentupgrade

import (
	"fmt"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func describe(a *adminv1.AgentUpgrade) string { return path.Join(a.GetState(), a.GetReasonCode()) }

func upgrade(t *testing.T, u *Upgrader) string {
	t.Helper()
	result, err := u.Upgrade(t.Context(),
		&adminv1.UpgradeAgentRequest{Account: "prod", Namespace: "fairlead", Deployment: "agent"})
	must.NoError(t, err)
	t.Log(result)
	return describe(result)
}

func TestUpgrade_PromotesOnlyVerifiedPod(t *testing.T) {
	for _, c := range []struct {
		name, want, image string
		inject            func(*fakeCluster)
	}{
		{"image from another commit", "failed/Mismatch", oldImage, func(f *fakeCluster) {
			f.agents[1].Version = "v1.5.0+dddddddddddd"
		}},
		{"development build under the release's tag", "failed/Mismatch", oldImage, func(f *fakeCluster) {
			f.agents[1].Version = laterBuild
		}},
		{"brief reconnect", "upgraded", newImage, (*fakeCluster).reconnect},
		{"missing account while the old pod is disconnected", "failed/VerificationFailed", oldImage,
			func(f *fakeCluster) {
				f.after(time.Second, func() { f.agents[0].Accounts, f.agents[1].Accounts = nil, []string{"prod"} })
			}},
		{"lost responses", "upgraded", newImage, func(f *fakeCluster) { f.losesResponses = true }},
		{"account was already broken", "upgraded", newImage, func(f *fakeCluster) {
			f.isBroken = func(account, _ string) bool { return account == "edge" }
		}},
		{"one account breaks", "failed/VerificationFailed", oldImage, func(f *fakeCluster) {
			f.isBroken = func(account, session string) bool { return account == "edge" && session == newPod }
		}},
		{"all requests break", "failed/VerificationFailed", oldImage, func(f *fakeCluster) {
			f.isBroken = func(_, session string) bool { return session == newPod }
		}},
		{"missing account", "failed/VerificationFailed", oldImage, func(f *fakeCluster) {
			f.agents[1].Accounts = []string{"prod"}
		}},
		{"never connects", "failed/Disconnected", oldImage, func(f *fakeCluster) { f.agents[1].Accounts = nil }},
		{"late crash", "failed/CrashLoop", oldImage, func(f *fakeCluster) {
			f.after(25*time.Second, func() { f.newPodExit = &corev1.ContainerStateTerminated{ExitCode: 2} })
		}},
		{"unschedulable", "failed/Unschedulable", oldImage, func(f *fakeCluster) {
			f.causes = []*linkv1.Cause{{Type: linkv1.Cause_TYPE_UNSCHEDULABLE}}
		}},
		{"freeze", "failed/Frozen", oldImage, func(f *fakeCluster) {
			f.after(time.Second, func() { f.frozen = "prod" })
		}},
		{"outside edit", "failed/ConcurrentChange", "other:1", func(f *fakeCluster) {
			f.after(time.Second, func() { f.deployment.Spec.Template = podTemplate("other:1") })
		}},
		{"Deployment of another agent", "skipped/AgentNotFound", oldImage, func(f *fakeCluster) {
			f.agents[0].Name = "agent-old-zzzzz"
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, u := newFakeCluster()
				c.inject(f)
				got := upgrade(t, u)
				if got != c.want || f.image() != c.image || f.wasPromoted != (c.image == newImage) {
					t.Errorf("got %s with %s (promoted: %t), want %s", got, f.image(), f.wasPromoted, c.want)
				}
				if len(f.deployment.Annotations) > 0 || f.deployment.Spec.MinReadySeconds != 0 {
					t.Errorf("the Deployment is not cleaned up: %v", &f.deployment)
				}
			})
		})
	}
}

func TestUpgrade_RepairsAfterDisconnect(t *testing.T) {
	for delay, want := range map[time.Duration]string{time.Second: "upgraded", soakPeriod + time.Second: "current"} {
		synctest.Test(t, func(t *testing.T) {
			f, u := newFakeCluster()
			connected := f.isBroken
			f.after(delay, func() { f.isBroken = func(string, string) bool { return true } })
			if got := upgrade(t, u); got != "failed/Timeout" || f.wasPromoted != (delay > soakPeriod) {
				t.Errorf("disconnect after %s: %s (promoted: %t)", delay, got, f.wasPromoted)
			}
			f.isBroken = connected
			if got := upgrade(t, u); got != want || f.image() != newImage || len(f.deployment.Annotations) > 0 {
				t.Errorf("second run: got %s, want %s: %v", got, want, &f.deployment)
			}
		})
	}
}

func TestRun_EndsOnlyAbandonedUpgrades(t *testing.T) {
	for disconnectAfter, want := range map[time.Duration]string{
		time.Second: oldImage, soakPeriod + time.Second: newImage, time.Hour: newImage,
	} {
		synctest.Test(t, func(t *testing.T) {
			f, u := newFakeCluster()
			connected, ended := f.isBroken, make(chan error)
			f.after(disconnectAfter, func() { f.isBroken = func(string, string) bool { return true } })
			f.after(20*time.Minute, func() { f.isBroken, f.frozen = connected, "prod" })
			go func() { ended <- u.Run(must.Context(t, 30*time.Minute)) }()
			upgrade(t, u)
			must.NoError(t, <-ended)
			if f.image() != want || f.deployment.Spec.MinReadySeconds != 0 || len(f.deployment.Annotations) > 0 ||
				len(f.tracked) > 0 {
				t.Errorf("disconnect after %s: %v with the records %v", disconnectAfter, &f.deployment, f.tracked)
			}
		})
	}
}

func TestUpgrade_HasOneOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, u := newFakeCluster()
		results := mapConcurrently(make([]int, 8), func(int) string { return upgrade(t, u) })
		if strings.Count(fmt.Sprint(results), StateUpgraded) != 1 || f.deployment.Spec.MinReadySeconds != 0 {
			t.Errorf("got %v: %v", results, &f.deployment)
		}
	})
}

func TestPlan_ExplainsEachAgent(t *testing.T) { synctest.Test(t, checkPlans) }

func checkPlans(t *testing.T) {
	for _, c := range []struct {
		want, version, text string
		change              func(*fakeCluster)
	}{
		{"pending", "", newImage, func(*fakeCluster) {}},
		{"pending", "", newImage, (*fakeCluster).reconnect},
		{"current", "", "", func(f *fakeCluster) { f.agents[0].Version = "v1.6.0" }},
		{"skipped/Unsupported", "1.4.1", "downgrade", func(f *fakeCluster) { f.agents[0].Version = "v1.6.0" }},
		{"skipped/Frozen", "", "", func(f *fakeCluster) { f.frozen = "edge" }},
		{"skipped/Paused", "", "resume", func(f *fakeCluster) { f.deployment.Spec.Paused = true }},
		{"skipped/NotReady", "", "", func(f *fakeCluster) { f.deployment.Status.Replicas = 2 }},
		{"skipped/Disconnected", "", "set image", func(f *fakeCluster) { f.agents[0].Accounts = nil }},
		{"skipped/DeploymentNotFound", "", "binary", func(f *fakeCluster) { f.agents[0].Name = "laptop" }},
		{"skipped/DeploymentNotFound", "", "cluster", func(f *fakeCluster) { f.agents[0].Name = "agent-old-zzzzz" }},
		{"skipped/ImagePinned", "", newImage + "@sha256:DIGEST", func(f *fakeCluster) {
			f.deployment.Spec.Template = podTemplate(oldImage + "@sha256:00")
		}},
		{"skipped/ImagePinned", "", "custom tag", func(f *fakeCluster) {
			f.deployment.Spec.Template = podTemplate(oldImage + "-fips")
		}},
		{"skipped/ManagedExternally", "", "helm upgrade eu oci://registry.test:5000/charts/fairlead-agent --version 1.5.0 -n fairlead --reset-then-reuse-values --set image.tag=",
			func(f *fakeCluster) { f.deployment.Annotations = map[string]string{helmReleaseAnnotation: "eu"} }},
		{"skipped/ManagedExternally", "", "Flux", func(f *fakeCluster) {
			f.deployment.Annotations = map[string]string{helmReleaseAnnotation: "eu"}
			f.deployment.Labels = map[string]string{"helm.toolkit.fluxcd.io/name": "eu"}
		}},
		{"skipped/ManagedExternally", "", "Argo CD", func(f *fakeCluster) {
			f.deployment.ManagedFields = []metav1.ManagedFieldsEntry{{Manager: "argocd-controller"}}
		}},
	} {
		f, u := newFakeCluster()
		c.change(f)
		plan, err := u.Plan(t.Context(), &adminv1.PlanAgentUpgradeRequest{Accounts: []string{"p*"}, Version: c.version})
		must.NoError(t, err)
		if got := plan.GetAgents(); len(got) != 1 || describe(got[0]) != c.want ||
			!strings.Contains(got[0].String(), c.text) || f.deployment.ResourceVersion != "1" {
			t.Errorf("got %v, want %s with %q and no change", got, c.want, c.text)
		}
	}
}

func TestPlan_RejectsBadInput(t *testing.T) {
	_, u := newFakeCluster()
	for version, want := range map[string]string{
		"latest": "unknown version", "1.5": "unknown version", "1.5.0@sha256:00": "unknown version",
		"1.5.0+build": "unknown version", "other/image:1.5.0": "unknown version", "1.6.0": "upgrade the bridges",
		"2.5.0": "upgrade the bridges", "1.3.9": "more than one release", "0.1.0": "more than one release",
		"v1.4.0": "no account matches",
	} {
		_, err := u.Plan(t.Context(), &adminv1.PlanAgentUpgradeRequest{Accounts: []string{"typo"}, Version: version})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", version, err, want)
		}
	}
}
