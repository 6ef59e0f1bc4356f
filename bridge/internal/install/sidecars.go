package install

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/fairlead/fairlead/bridge/internal/admin/doctor"
	"github.com/fairlead/fairlead/internal/backoff"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// sidecarStartTimeout is how long the bridges may take to start after Clouddriver's pods have become ready.
const sidecarStartTimeout = 2 * time.Minute

// The templates make kubectl print a Deployment's label selector, and the names of the pods that are not terminating.
const (
	selectorTemplate = `{{range $key, $value := .spec.selector.matchLabels}}{{$key}}={{$value}} {{end}}`
	podsTemplate     = `{{range .items}}{{if not .metadata.deletionTimestamp}}{{.metadata.name}} {{end}}{{end}}`
)

// waitForSidecars waits until the bridge in each of Clouddriver's pods has started. A finished rollout does not show
// that, because a pod is ready even if its sidecar has failed.
func (a applier) waitForSidecars(ctx context.Context) error {
	if a.plan.Standalone {
		return nil
	}
	if a.isSidecarAccessDenied(ctx) {
		fmt.Fprintln(a.log, "Warning: the bridges were not checked, because that needs permission to list pods, and for "+
			`pods/exec and pods/portforward. Run "fairlead status" as a user who has those permissions.`)
		return nil
	}

	fmt.Fprintln(a.log, "Waiting for the bridges to start.")
	for deadline := time.Now().Add(sidecarStartTimeout); ; {
		err := a.checkSidecars(ctx)
		if err == nil || time.Now().After(deadline) {
			return err
		}
		if backoff.Sleep(ctx, reconcileInterval) != nil {
			return err
		}
	}
}

// isSidecarAccessDenied reports whether the user lacks a permission with which the CLI reaches a bridge.
func (a applier) isSidecarAccessDenied(ctx context.Context) bool {
	return a.isPodAccessDenied(ctx, "list", "") || a.isPodAccessDenied(ctx, "create", "exec") ||
		a.isPodAccessDenied(ctx, "create", "portforward")
}

func (a applier) checkSidecars(ctx context.Context) error {
	for _, deployment := range a.clouddriverDeployments() {
		pods, err := a.listRunningPods(ctx, deployment)
		if err != nil {
			return err
		}
		for _, pod := range pods {
			if err := a.checkSidecar(ctx, pod); err != nil {
				return err
			}
		}
	}
	return nil
}

func (a applier) listRunningPods(ctx context.Context, deployment string) ([]string, error) {
	var labels, pods strings.Builder
	err := runCommand(ctx, nil, &labels, a.kubectl("get", deployment, "-o", "go-template="+selectorTemplate)...)
	if err != nil {
		return nil, err
	}
	selector := strings.Join(strings.Fields(labels.String()), ",")
	err = runCommand(ctx, nil, &pods, a.kubectl("get", "pods", "--selector", selector,
		"--field-selector", "status.phase=Running", "-o", "go-template="+podsTemplate)...)
	return strings.Fields(pods.String()), err
}

// checkSidecar returns an error unless the bridge in a pod has finished starting.
func (a applier) checkSidecar(ctx context.Context, pod string) error {
	command := slices.Concat([]string{a.cli, "status", "-o", "json", "--bridge-namespace", a.plan.Namespace,
		"--bridge-pod", pod}, a.plan.ClusterArgs("bridge-"))
	var output bytes.Buffer
	if err := runCommand(ctx, nil, &output, command...); err != nil {
		return err
	}
	var status adminv1.GetStatusResponse
	if err := protojson.Unmarshal(output.Bytes(), &status); err != nil {
		return fmt.Errorf("cannot read the status of the bridge in pod %s: %w", pod, err)
	}

	isStarting := slices.ContainsFunc(status.GetFindings(), func(f *adminv1.Finding) bool {
		return f.GetCheck() == doctor.CheckStarted
	})
	if isStarting {
		return fmt.Errorf("the bridge in pod %s has not started: %s", pod, strings.Join(status.GetProblems(), "; "))
	}
	return nil
}
