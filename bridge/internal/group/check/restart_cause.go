package check

import (
	"context"
	"encoding/json"
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/podrestart"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// restartProblem describes a restart that the agent has not explained, for example because it followed the diagnosis.
func (c *Checker) restartProblem(ctx context.Context, workload kube.Ref, pod, container kube.Object) rollout.Problem {
	cause := fmt.Sprintf("container %.63q restarted", container.StringField("name"))
	if exit := container.NestedObject("lastState", "terminated"); exit != nil {
		if c.failedLivenessProbe(ctx, pod, container.StringField("name"), exit) {
			cause += " because its liveness probe failed"
		}
		cause += fmt.Sprintf(", last exit code %d", exit.IntField("exitCode"))
		if exit.StringField("reason") == "OOMKilled" {
			cause += ", out of memory (OOMKilled)"
		}
	}
	return rollout.Problem{ReasonCode: reasoncode.ContainerRestarted,
		Reason:  fmt.Sprintf("%s: pod %.253q, %s", workload, pod.Ref().Name, cause),
		Summary: fmt.Sprintf("%s: %s", workload, cause)}
}

// failedLivenessProbe reports whether an event shows that a liveness probe caused a container's exit.
func (c *Checker) failedLivenessProbe(ctx context.Context, pod kube.Object, container string, exit kube.Object) bool {
	content, err := json.Marshal(exit)
	if err != nil {
		return false
	}
	var state corev1.ContainerStateTerminated
	if err := json.Unmarshal(content, &state); err != nil {
		return false
	}

	events := c.listEvents(ctx, pod, podrestart.EventSelector(pod.UID())).Output
	message := " " + container + " failed liveness probe" // The rest of the message differs for a sidecar.
	return podrestart.CausedExit(podrestart.LastKillTime(events, message), &state)
}
