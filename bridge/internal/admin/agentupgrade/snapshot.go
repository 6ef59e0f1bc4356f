package agentupgrade

import (
	"context"
	"path"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/release"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	deploymentKind = "deployments.apps"
	replicaSetKind = "replicasets.apps"
	containerName  = "agent"
)

// snapshot is the state of an agent's Deployment.
type snapshot struct {
	deployment appsv1.Deployment
	container  corev1.Container
	// record is nil unless an upgrade is unfinished.
	record *record
	causes []*linkv1.Cause
	// pods omits the pods that are being deleted or have ended.
	pods []agentPod
	// sessions holds the sessions of pods, oldest first.
	sessions []store.Agent
}

type agentPod struct {
	corev1.Pod
	// image is the image in the pod's ReplicaSet. An admission webhook may have changed the pod's own.
	image string
}

func (c *client) read(ctx context.Context) (*snapshot, error) {
	s := &snapshot{}
	var err error
	if s.causes, err = c.get(ctx, &linkv1.Get{Kind: deploymentKind, Namespace: c.namespace, Name: c.name,
		Diagnose: true, ManagedFields: true}, &s.deployment); err != nil {
		return nil, err
	}
	if s.container = agentContainer(s.deployment.Spec.Template); s.container.Name == "" {
		return nil, errorf(reasoncode.DeploymentNotFound, "the Deployment has no container named %q", containerName)
	}
	if s.record, err = parseRecord(&s.deployment); err != nil {
		return nil, err
	}
	if s.pods, err = c.listPods(ctx, &s.deployment); err != nil {
		return nil, err
	}
	s.sessions = slices.DeleteFunc(c.upgrader.sessions(c.account), func(a store.Agent) bool {
		return !slices.ContainsFunc(s.pods, func(p agentPod) bool { return p.Name == a.Name })
	})
	return s, nil
}

// listPods follows owner references, because the selectors of two agents in one namespace can overlap.
func (c *client) listPods(ctx context.Context, d *appsv1.Deployment) (owned []agentPod, err error) {
	selector := metav1.FormatLabelSelector(d.Spec.Selector)
	sets, err := listItems[appsv1.ReplicaSet](ctx, c,
		&linkv1.List{Kinds: []string{replicaSetKind}, Namespace: c.namespace, LabelSelector: selector})
	if err != nil {
		return nil, err
	}
	pods, err := listItems[corev1.Pod](ctx, c,
		&linkv1.List{Kinds: []string{"pods"}, Namespace: c.namespace, LabelSelector: selector})
	for _, set := range sets {
		for _, pod := range pods {
			if metav1.IsControlledBy(&set, d) && metav1.IsControlledBy(&pod, &set) && pod.DeletionTimestamp == nil &&
				pod.Status.Phase != corev1.PodFailed && pod.Status.Phase != corev1.PodSucceeded {
				owned = append(owned, agentPod{pod, agentContainer(set.Spec.Template).Image})
			}
		}
	}
	return owned, err
}

// agentContainer returns the container that runs the agent, or the zero value.
func agentContainer(template corev1.PodTemplateSpec) (found corev1.Container) {
	for _, container := range template.Spec.Containers {
		if repository, _ := splitImage(container.Image); path.Base(repository) == release.AgentImage {
			return container
		}
		if container.Name == containerName {
			found = container
		}
	}
	return found
}

// isSettled reports whether the Deployment has only current pods, and all of them are available.
func (s *snapshot) isSettled() bool {
	status, replicas := s.deployment.Status, s.deployment.Spec.Replicas
	return replicas != nil && status.ObservedGeneration >= s.deployment.Generation && status.Replicas == *replicas &&
		status.UpdatedReplicas == *replicas && status.AvailableReplicas == *replicas
}

func (s *snapshot) isGated() bool { return s.deployment.Spec.MinReadySeconds == gateSeconds }

// hasOtherImage reports whether someone else has set an image during the recorded upgrade.
func (s *snapshot) hasOtherImage() bool {
	return s.container.Image != s.record.Image && s.container.Image != s.record.Previous.Image
}

func (s *snapshot) isOwnedBy(r *record) bool { return s.record != nil && s.record.ID == r.ID }

// sessionOf returns the newest session of a pod.
func (s *snapshot) sessionOf(pod string) (store.Agent, bool) {
	for _, session := range slices.Backward(s.sessions) {
		if session.Name == pod {
			return session, true
		}
	}
	return store.Agent{}, false
}

// accounts returns the accounts that any pod serves.
func (s *snapshot) accounts() (names []string) {
	for _, session := range s.sessions {
		names = append(names, session.Accounts...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}
