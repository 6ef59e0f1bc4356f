package scenario

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"

	"connectrpc.com/connect"
	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

const (
	// FleetGroup is the group that has the clusters of AddFleet.
	FleetGroup = "shops"
	// FleetCanary is alone in the first wave, although its name sorts last.
	FleetCanary = "shop-us-2"
	// FleetApp is the name of the application and of its Deployment.
	FleetApp = "catalog"
	// GoodImage becomes ready in an embedded cluster, and BadImage crashes.
	GoodImage = "example.com/catalog:1"
	BadImage  = "example.com/catalog:crash"

	fleetNamespace = "shop"
)

// fleetMember is a cluster of the fleet, with the number of replicas that the group's values must give it.
type fleetMember struct {
	account, region string
	replicas        int32
}

func fleetMembers() []fleetMember {
	return []fleetMember{
		{"shop-ap-1", "ap", 2}, {"shop-eu-1", "eu", 3}, {"shop-eu-2", "eu", 3}, {"shop-us-1", "us", 2},
		{FleetCanary, "us", 1},
	}
}

// AddFleet adds five embedded clusters to an environment. Each account has the label "region".
func AddFleet(options *testenv.Options) {
	regions := map[string]string{}
	for _, m := range fleetMembers() {
		options.ExtraClusters, regions[m.account] = append(options.ExtraClusters, m.account), m.region
	}
	options.ConfigureAgent = func(config map[string]any) {
		account := config["kubernetes"].(map[string]any)["accounts"].([]any)[0].(map[string]any)
		if region, ok := regions[account["name"].(string)]; ok {
			account["labels"] = map[string]any{"region": region}
		}
	}
}

// Fleet is a sample application in the clusters of AddFleet.
type Fleet struct {
	Env *testenv.Env
	// CLI is the path of the fairlead CLI.
	CLI string
}

// SetGroup creates the application's namespaces and creates or replaces the group. It returns when the group can be
// deployed to.
func (f *Fleet) SetGroup(ctx context.Context, autoRollback bool) error {
	for _, m := range fleetMembers() {
		kube, err := f.kube(m.account)
		if err != nil {
			return err
		}
		if err := (&Application{Kube: kube, Namespace: fleetNamespace}).EnsureNamespace(ctx); err != nil {
			return err
		}
	}
	admin, err := f.Env.Bridges[0].AdminClient()
	if err != nil {
		return err
	}
	if _, err := admin.SetGroup(ctx, connect.NewRequest(&adminv1.SetGroupRequest{Definition: fmt.Sprintf(`{
		"name": %[1]q, "accounts": ["shop-*"], "substitute": true, "values": {"replicas": 2},
		"overrides": [
			{"labels": {"region": "eu"}, "values": {"replicas": 3}},
			{"accounts": [%[2]q], "values": {"replicas": 1}}
		],
		"waves": [{"accounts": [%[2]q], "soak": "2s"}, {"labels": {"region": "eu"}}],
		"autoRollback": %[3]t
	}`, FleetGroup, FleetCanary, autoRollback)})); err != nil {
		return err
	}
	return testenv.Wait(ctx, f.checkGroupReady)
}

// checkGroupReady returns an error until all members respond and Clouddriver, if there is one, lists the group.
func (f *Fleet) checkGroupReady(ctx context.Context) error {
	for _, m := range fleetMembers() {
		if _, err := f.runCLI(ctx, nil, "kubectl", m.account, "--", "get", "namespace", fleetNamespace, "-o",
			"json"); err != nil {
			return err
		}
	}
	if f.Env.Clouddriver == nil {
		return nil
	}
	accounts, err := f.Env.REST().Accounts(ctx)
	if err == nil && !slices.Contains(accounts, FleetGroup) {
		err = fmt.Errorf("group %s is not among Clouddriver's accounts: %v", FleetGroup, accounts)
	}
	return err
}

// FleetManifest returns the Deployment of a release, with placeholders for the values of each cluster.
func FleetManifest(image string) map[string]any {
	labels := map[string]any{"app": FleetApp}
	return map[string]any{
		"apiVersion": "apps/v1", "kind": "Deployment",
		"metadata": map[string]any{
			"name": FleetApp, "namespace": fleetNamespace,
			"annotations": map[string]any{"fairlead.io/fail-after": "3s"},
		},
		"spec": map[string]any{
			"replicas": "((fairlead.values.replicas))",
			"selector": map[string]any{"matchLabels": labels},
			"template": map[string]any{
				"metadata": map[string]any{"labels": labels},
				"spec": map[string]any{"containers": []any{map[string]any{
					"name": "web", "image": image,
					"readinessProbe": map[string]any{"tcpSocket": map[string]any{"port": 8080}},
					"env": []any{
						map[string]any{"name": "HOST", "value": "((fairlead.account)).example.com"},
					},
				}}},
			},
		},
	}
}

// Deploy rolls out an image to the group, through Clouddriver if there is one and otherwise with the CLI. If
// the rollout fails, Deploy returns the message that a user sees as failure.
func (f *Fleet) Deploy(ctx context.Context, image string) (failure string, err error) {
	if f.Env.Clouddriver == nil {
		_, err := f.runCLI(ctx, FleetManifest(image), "kubectl", FleetGroup, "--", "apply", "-o", "json", "-f", "-")
		if exit, ok := errors.AsType[*exec.ExitError](err); ok && len(exit.Stderr) > 0 {
			return string(exit.Stderr), nil
		}
		return "", err
	}
	task, _, err := f.Env.REST().Run(ctx, testenv.Deploy(FleetGroup, FleetApp, FleetManifest(image)))
	if err != nil || !task.Status.Failed {
		return "", err
	}
	for _, result := range task.ResultObjects {
		if message, _ := result["message"].(string); message != "" {
			return message, nil
		}
	}
	return "", &TaskError{Task: task}
}

// Diff returns the output of "fairlead diff" for an image. It returns an error if the command finds no difference.
func (f *Fleet) Diff(ctx context.Context, image string) (string, error) {
	output, err := f.runCLI(ctx, FleetManifest(image), "diff", FleetGroup, "-f", "-")
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == 1 {
		return output, nil
	}
	if err == nil {
		err = fmt.Errorf("fairlead diff found no difference for image %s", image)
	}
	return "", err
}

func (f *Fleet) runCLI(ctx context.Context, manifest map[string]any, arguments ...string) (string, error) {
	return RunCLI(ctx, f.Env, f.CLI, manifest, arguments...)
}

// RunCLI runs the fairlead CLI against the first bridge, with a manifest on standard input. It returns the standard
// output, even if the command fails.
func RunCLI(ctx context.Context, env *testenv.Env, cli string, manifest map[string]any,
	arguments ...string) (string, error) {
	stdin, err := json.Marshal(manifest)
	if err != nil {
		return "", err
	}
	bridge := env.Bridges[0]
	command := exec.CommandContext(ctx, cli,
		append([]string{"--bridge", bridge.Admin, "--token-file", bridge.AdminTokenFile}, arguments...)...)
	command.Stdin = bytes.NewReader(stdin)
	output, err := command.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("fairlead %s: %w: %s", arguments[0], err, bytes.TrimSpace(exit.Stderr))
	}
	return string(output), err
}

func (f *Fleet) kube(account string) (kubernetes.Interface, error) {
	n := slices.IndexFunc(f.Env.Clusters, func(c testenv.KubeCluster) bool { return c.Account == account })
	if n < 0 {
		return nil, fmt.Errorf("the environment has no account %q; start it with AddFleet", account)
	}
	return f.Env.Kube(n)
}

// MemberState is the application in one cluster, as read from the cluster's API server.
type MemberState struct {
	Account    string
	Deployment *appsv1.Deployment
	// HadBadImage reports whether any revision of the Deployment has BadImage.
	HadBadImage bool
}

// Image returns the image of the Deployment.
func (s MemberState) Image() string { return s.Deployment.Spec.Template.Spec.Containers[0].Image }

// Host returns the host name that the Deployment's pods get.
func (s MemberState) Host() string { return s.Deployment.Spec.Template.Spec.Containers[0].Env[0].Value }

// isReady reports whether all pods of the Deployment are up to date and ready.
func (s MemberState) isReady() bool {
	status, want := s.Deployment.Status, *s.Deployment.Spec.Replicas
	return status.ObservedGeneration == s.Deployment.Generation && status.Replicas == want &&
		status.UpdatedReplicas == want && status.ReadyReplicas == want
}

// AwaitGoodRelease returns the state of every cluster when all pods are ready. It fails immediately if a cluster does
// not have GoodImage with the cluster's own values, because a finished rollout has nothing left to apply.
func (f *Fleet) AwaitGoodRelease(ctx context.Context) ([]MemberState, error) {
	var states []MemberState
	for _, m := range fleetMembers() {
		s, err := f.readState(ctx, m.account)
		if err != nil {
			return nil, err
		}
		host, replicas := m.account+".example.com", *s.Deployment.Spec.Replicas
		if s.Image() != GoodImage || s.Host() != host || replicas != m.replicas {
			return nil, fmt.Errorf("cluster %s has image %s, host %s and %d replicas; want %s, %s and %d", m.account,
				s.Image(), s.Host(), replicas, GoodImage, host, m.replicas)
		}
		if err := testenv.Wait(ctx, func(ctx context.Context) (err error) {
			if s, err = f.readState(ctx, m.account); err == nil && !s.isReady() {
				err = fmt.Errorf("the pods in cluster %s are not ready", m.account)
			}
			return err
		}); err != nil {
			return nil, err
		}
		states = append(states, s)
	}
	return states, nil
}

func (f *Fleet) readState(ctx context.Context, account string) (MemberState, error) {
	state := MemberState{Account: account}
	kube, err := f.kube(account)
	if err != nil {
		return state, err
	}
	apps := kube.AppsV1()
	if state.Deployment, err = apps.Deployments(fleetNamespace).Get(ctx, FleetApp, metav1.GetOptions{}); err != nil {
		return state, fmt.Errorf("cluster %s: %w", account, err)
	}
	revisions, err := apps.ReplicaSets(fleetNamespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return state, fmt.Errorf("cluster %s: %w", account, err)
	}
	state.HadBadImage = slices.ContainsFunc(revisions.Items, func(r appsv1.ReplicaSet) bool {
		return r.Spec.Template.Spec.Containers[0].Image == BadImage
	})
	return state, nil
}

// CheckRolledBack returns an error unless the canary got BadImage and has its previous Deployment again, and no other
// cluster was changed. Both arguments are results of AwaitGoodRelease.
func CheckRolledBack(before, after []MemberState) error {
	for i, now := range after {
		old, isCanary := before[i].Deployment, now.Account == FleetCanary
		switch {
		case now.Deployment.UID != old.UID || !equality.Semantic.DeepEqual(now.Deployment.Spec, old.Spec):
			return fmt.Errorf("cluster %s does not have its previous Deployment", now.Account)
		case isCanary && !now.HadBadImage:
			return fmt.Errorf("the canary %s never got image %s", now.Account, BadImage)
		case !isCanary && now.Deployment.Generation != old.Generation:
			return fmt.Errorf("cluster %s was changed, although it is not the canary", now.Account)
		}
	}
	return nil
}
