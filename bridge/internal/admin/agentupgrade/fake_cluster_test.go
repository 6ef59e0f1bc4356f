package agentupgrade

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"slices"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/strategicpatch"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	oldImage, newImage = "registry.test:5000/fairlead-agent:1.4.0", "registry.test:5000/fairlead-agent:1.5.0"
	oldPod, newPod     = "agent-old-bcdfg", "agent-new-hjklm"
)

// fakeCluster injects faults that a real agent cannot produce. integration/node tests Kubernetes' own behavior. The
// agent runs in the cluster of account "prod", and also serves "edge".
type fakeCluster struct {
	mu         sync.Mutex
	deployment appsv1.Deployment
	// agents holds the sessions of the old and the new pod.
	agents      [2]store.Agent
	wasPromoted bool
	frozen      string
	tracked     []store.AgentUpgrade
	// isBroken reports whether a request fails. A patch that loses its response is still applied.
	isBroken       func(account, session string) bool
	losesResponses bool
	newPodExit     *corev1.ContainerStateTerminated
	causes         []*linkv1.Cause
}

func newFakeCluster() (*fakeCluster, *Upgrader) {
	f := &fakeCluster{isBroken: func(string, string) bool { return false }, agents: [2]store.Agent{
		{SessionID: oldPod, Name: oldPod, Version: "v1.4.0", Accounts: []string{"edge", "prod"}},
		{SessionID: newPod, Name: newPod, Version: finalBuild, Accounts: []string{"edge", "prod"}},
	}, deployment: appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Name: "agent", Namespace: "fairlead", UID: "agent", ResourceVersion: "1"},
		Spec:       appsv1.DeploymentSpec{Replicas: new(int32(1)), Template: podTemplate(oldImage)},
		Status:     appsv1.DeploymentStatus{Replicas: 1, UpdatedReplicas: 1, AvailableReplicas: 1},
	}}
	return f, &Upgrader{BridgeName: "bridge", BridgeVersion: finalBuild, Directory: f, Runner: f,
		Store: f, Log: slog.Default(),
		Accounts: func() ([]*linkv1.Account, bool) { return []*linkv1.Account{{Name: "prod"}}, true },
		CheckFreeze: func(account string) error {
			f.mu.Lock()
			defer f.mu.Unlock()
			if account == f.frozen {
				return errors.New("frozen")
			}
			return nil
		}}
}

func podTemplate(image string) corev1.PodTemplateSpec {
	return corev1.PodTemplateSpec{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "agent", Image: image}}}}
}

func (f *fakeCluster) image() string { return f.deployment.Spec.Template.Spec.Containers[0].Image }

func (f *fakeCluster) after(delay time.Duration, change func()) {
	time.AfterFunc(delay, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		change()
	})
}

// reconnect disconnects the old pod for a few seconds.
func (f *fakeCluster) reconnect() {
	accounts := f.agents[0].Accounts
	f.agents[0].Accounts = nil
	f.after(5*time.Second, func() { f.agents[0].Accounts = accounts })
}

func (f *fakeCluster) running() []store.Agent {
	switch {
	case f.image() != newImage:
		return f.agents[:1]
	case f.deployment.Spec.MinReadySeconds == gateSeconds:
		return f.agents[:]
	}
	f.wasPromoted = true
	return f.agents[1:]
}

func (*fakeCluster) Refresh(context.Context) error { return nil }

func (*fakeCluster) OtherBridges() []store.Bridge { return nil }

func (f *fakeCluster) Agents() []store.Agent {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.running())
}

func (f *fakeCluster) Run(_ context.Context, account string, op *linkv1.Operation, opts call.Options,
	out io.Writer) (*linkv1.Outcome, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	agents := f.running()
	if f.isBroken(account, cmp.Or(opts.Session, agents[len(agents)-1].SessionID)) {
		return nil, errors.New("broken")
	}
	sets, pods := f.workloads(op.GetList().GetFieldSelector())
	outcome := &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}
	var response any
	switch {
	case account != "prod":
	case op.GetPatch() != nil && account == f.frozen && !opts.IgnoresFreeze:
		return nil, errors.New("frozen")
	case op.GetPatch() != nil:
		return outcome, f.patch(op.GetPatch().GetPatch())
	case op.GetGet().GetKind() == deploymentKind:
		response, outcome.Causes = f.deployment, f.causes
	case op.GetGet().GetKind() == replicaSetKind:
		response = sets[0]
	case slices.Contains(op.GetList().GetKinds(), replicaSetKind):
		response = appsv1.ReplicaSetList{Items: sets}
	case op.GetList() != nil:
		response = corev1.PodList{Items: pods}
	}
	return outcome, json.NewEncoder(out).Encode(response)
}

func (f *fakeCluster) workloads(fieldSelector string) (sets []appsv1.ReplicaSet, pods []corev1.Pod) {
	metadata := func(name, ownerKind, owner string) metav1.ObjectMeta {
		return metav1.ObjectMeta{Name: name, Namespace: "fairlead", UID: types.UID(name),
			OwnerReferences: []metav1.OwnerReference{
				{Kind: ownerKind, Name: owner, UID: types.UID(owner), Controller: new(true)}}}
	}
	for _, agent := range f.running() {
		name, image, status := agent.SessionID, oldImage, corev1.ContainerStatus{Name: "agent", Ready: true}
		if name == newPod {
			image, status.LastTerminationState.Terminated = newImage, f.newPodExit
		}
		sets = append(sets, appsv1.ReplicaSet{ObjectMeta: metadata(image, "Deployment", "agent"),
			Spec: appsv1.ReplicaSetSpec{Template: podTemplate(image)}})
		if fieldSelector == "" || fieldSelector == "metadata.name="+name {
			pods = append(pods, corev1.Pod{ObjectMeta: metadata(name, "ReplicaSet", image),
				Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{status}}})
		}
	}
	return sets, pods
}

func (f *fakeCluster) patch(patch []byte) error {
	original, err := json.Marshal(f.deployment)
	if err != nil {
		return err
	}
	var patched appsv1.Deployment
	merged, err := strategicpatch.StrategicMergePatch(original, patch, patched)
	if err := cmp.Or(err, json.Unmarshal(merged, &patched)); err != nil {
		return err
	}
	if patched.ResourceVersion != f.deployment.ResourceVersion {
		return errors.New("conflict")
	}
	patched.ResourceVersion += "1"
	if f.deployment = patched; f.losesResponses {
		return errors.New("connection lost")
	}
	return nil
}

func (f *fakeCluster) AddAgentUpgrade(_ context.Context, u store.AgentUpgrade) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.tracked = append(f.tracked, u)
	return nil
}

func (f *fakeCluster) AgentUpgrades(context.Context) ([]store.AgentUpgrade, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.tracked), nil
}

func (f *fakeCluster) DeleteAgentUpgrade(_ context.Context, id string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.tracked = slices.DeleteFunc(f.tracked, func(u store.AgentUpgrade) bool { return u.ID == id })
	return nil
}

func (f *fakeCluster) AgentsServing(account string) []store.Agent {
	return slices.DeleteFunc(f.Agents(), func(a store.Agent) bool { return !slices.Contains(a.Accounts, account) })
}
