package install

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/bridge/internal/base/profile"
	"github.com/fairlead/fairlead/bridge/internal/install/render"
	"github.com/fairlead/fairlead/bridge/internal/install/report"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/release"
	"github.com/fairlead/fairlead/internal/textfile"
)

const (
	// commandTimeout limits each command. Clouddriver's old pods may take 12 minutes to stop.
	commandTimeout = 30 * time.Minute
	// reconcileTimeout is how long an operator may take to update Clouddriver's Deployment.
	reconcileTimeout  = 5 * time.Minute
	reconcileInterval = 2 * time.Second
)

// Apply performs the automatic steps with the user's kubectl and hal, and then removes those steps from the report.
// cli is the path of the fairlead command. Every step can be repeated after a failure.
func (r *Result) Apply(ctx context.Context, cli string, log io.Writer) error {
	if r.NeedsReview {
		return errors.New("nothing was applied, because the output reverts an edit or needs a manual step first; " +
			"review the warnings, and follow the next steps")
	}
	a := applier{r, cli, log}
	if err := a.checkTools(); err != nil {
		return err
	}
	// Stay with the cluster that was read. Inside a pod, there may be no context to select.
	if runCommand(ctx, nil, io.Discard, a.kubectl("config", "get-contexts", r.Context)...) == nil {
		a.plan.Target = a.plan.WithContext(r.Context)
	}
	if err := a.checkHalyardCluster(ctx); err != nil {
		return fmt.Errorf("nothing was applied: %w; select Halyard's cluster with --context, or check it and follow the next steps", err)
	}
	if err := a.dryRunPods(ctx); err != nil {
		return fmt.Errorf("nothing was applied, because %w; fix the cause (see docs/reference/installation.md#quotas), or follow the next steps", err)
	}
	err := a.deploy(ctx)
	if err == nil {
		a.removeAutomaticSteps()
		err = a.waitForClouddriver(ctx)
	}
	if err != nil {
		a.addWaitStep()
		return incompleteError(err)
	}
	if err := a.waitForSidecars(ctx); err != nil {
		return incompleteError(err)
	}
	return nil
}

func incompleteError(cause error) error {
	return fmt.Errorf("the installation is incomplete: %w; fix the cause, and follow the next steps", cause)
}

type applier struct {
	*Result
	cli string
	log io.Writer
}

// deploy makes all changes, and returns when Clouddriver's Deployments have them.
func (a applier) deploy(ctx context.Context) error {
	for _, step := range []func(context.Context) error{a.applyResources, a.issueCertificate, a.deployWithHalyard} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	if a.plan.InstallMethod != spinnaker.Kustomize {
		for _, deployment := range a.clouddriverDeployments() {
			if err := a.waitForPlugin(ctx, deployment); err != nil {
				return err
			}
		}
	}
	return nil
}

// removeAutomaticSteps removes what deploy has done from the report, and keeps the rule that those steps state.
func (a applier) removeAutomaticSteps() {
	a.Steps = slices.DeleteFunc(a.Steps, func(s report.Step) bool { return s.IsAutomatic })
	if a.plan.InstallMethod != spinnaker.Halyard {
		a.Steps = slices.Insert(a.Steps, len(a.Steps)-1, report.Step{Description: render.LaterApplyRule(*a.plan)})
	}
}

// addWaitStep precedes the last step, which would otherwise check the old pods.
func (a applier) addWaitStep() {
	wait := report.Step{Description: "Wait until Clouddriver's new pods are ready", IsAutomatic: true}
	for _, deployment := range a.clouddriverDeployments() {
		wait.Commands = append(wait.Commands, a.plan.KubectlCommand(true)+" rollout status "+deployment)
	}
	a.Steps = slices.Insert(a.Steps, len(a.Steps)-1, wait)
}

func (a applier) checkTools() error {
	_, err := exec.LookPath("kubectl")
	if err == nil && a.plan.InstallMethod == spinnaker.Halyard {
		_, err = exec.LookPath("hal")
	}
	if err != nil {
		return fmt.Errorf("nothing was applied: %w; follow the next steps where that command is available", err)
	}
	return nil
}

// checkHalyardCluster verifies that Halyard's account leads to the Clouddriver from which the settings were detected.
func (a applier) checkHalyardCluster(ctx context.Context) error {
	if a.plan.InstallMethod != spinnaker.Halyard || len(a.plan.DeployedClouddrivers) == 0 {
		return nil
	}
	d, account := a.plan.DeployedClouddrivers[0], a.plan.Base.Halyard.DeployAccount()
	if account == nil {
		return errors.New("deploymentEnvironment.accountName in Halyard's config names no Kubernetes account")
	}
	command := []string{"kubectl", "-n", d.Namespace, "get", "deployment", d.Name, "-o", "jsonpath={.metadata.uid}"}
	if !profile.IsTrue(yamledit.GetString(account, "serviceAccount")) {
		file := yamledit.GetString(account, "kubeconfigFile")
		if file != "" && !filepath.IsAbs(file) {
			file = filepath.Join(a.plan.Base.Path, file)
		}
		command = append(command, "--kubeconfig="+cmp.Or(file, clientcmd.RecommendedHomeFile),
			"--context="+yamledit.GetString(account, "context"))
	}
	var uid strings.Builder
	if err := runCommand(ctx, nil, &uid, command...); err != nil {
		return fmt.Errorf("cannot check the cluster of Halyard's account %q: %w", yamledit.ItemName(account), err)
	}
	if uid.String() != string(d.UID) {
		return fmt.Errorf("context %q is not the cluster of Halyard's account %q", a.Context, yamledit.ItemName(account))
	}
	return nil
}

// quotedObjectPattern matches the resources and patches that kubectl quotes in errors, which can contain Secrets.
var quotedObjectPattern = regexp.MustCompile(`(\{\\*"|map\[).*[}\]]`)

// runCommand runs a command, and copies its standard output to out.
func runCommand(ctx context.Context, in io.Reader, out io.Writer, command ...string) error {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	// The daemon that hal starts can keep the pipes open.
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = in, out, &stderr, 5*time.Second
	if err := cmd.Run(); err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		return fmt.Errorf("%q failed (%w): %s", strings.Join(command, " "), cmp.Or(ctx.Err(), err),
			quotedObjectPattern.ReplaceAllString(strings.TrimSpace(stderr.String()), "(omitted)"))
	}
	return nil
}

func (a applier) run(ctx context.Context, in io.Reader, command ...string) error {
	fmt.Fprintln(a.log, "+", strings.Join(command, " "))
	return runCommand(ctx, in, a.log, command...)
}

func (a applier) kubectl(args ...string) []string {
	return slices.Concat([]string{"kubectl"}, a.plan.ClusterArgs(""), []string{"-n", a.plan.Namespace}, args)
}

func (a applier) applyResources(ctx context.Context) error {
	command := a.kubectl()
	if !a.plan.OmitsNamespace() { // The base can also have resources in other namespaces.
		command = append([]string{"kubectl"}, a.plan.ClusterArgs("")...)
	}
	command = append(command, "apply", "-k", a.plan.OutputDir)
	if a.plan.InstallMethod != spinnaker.Operator {
		return a.run(ctx, nil, command...)
	}
	oldSpec, oldHashes, err := a.readSpinnakerService(ctx)
	if err != nil {
		return err
	}
	if err := a.run(ctx, nil, command...); err != nil {
		return err
	}
	return waitForOperator(ctx, func() (bool, error) {
		spec, hashes, err := a.readSpinnakerService(ctx)
		return spec == oldSpec || hashes != oldHashes, err
	})
}

// readSpinnakerService returns the configuration and the patches, and the hashes of those that the operator deployed.
func (a applier) readSpinnakerService(ctx context.Context) (spec, hashes string, err error) {
	var out strings.Builder
	err = runCommand(ctx, nil, &out, a.kubectl("get", "spinnakerservices", "-o",
		"jsonpath={.items[*].status.lastDeployed.config.hash}{.items[*].status.lastDeployed.kustomize.hash}|"+
			"{.items[*].spec.spinnakerConfig}{.items[*].spec.kustomize}")...)
	hashes, spec, _ = strings.Cut(out.String(), "|")
	return spec, hashes, err
}

// issueCertificate waits for standalone bridges, and issues the plugin's certificate unless its Secret exists.
func (a applier) issueCertificate(ctx context.Context) error {
	if !a.plan.Standalone {
		return nil
	}
	if err := a.run(ctx, nil, a.kubectl("rollout", "status", "deployment/fairlead-bridge")...); err != nil {
		return err
	}
	var existing, secret bytes.Buffer
	err := runCommand(ctx, nil, &existing,
		a.kubectl("get", "secret", render.PluginCertSecret, "--ignore-not-found", "-o", "name")...)
	if err != nil || existing.Len() > 0 && a.plan.PreviousBridge.IsStandalone() {
		return err
	}
	issue := []string{a.cli, "plugin", "certificate", "--secret", render.PluginCertSecret, "--bridge-namespace",
		a.plan.Namespace}
	if err := runCommand(ctx, nil, &secret, append(issue, a.plan.ClusterArgs("bridge-")...)...); err != nil {
		return err
	}
	return a.run(ctx, &secret, a.kubectl("apply", "-f", "-")...)
}

func (a applier) deployWithHalyard(ctx context.Context) (err error) {
	if a.plan.InstallMethod != spinnaker.Halyard {
		return nil
	}
	files := map[string][]byte{}
	for _, file := range a.Files {
		if name, ok := strings.CutPrefix(file, render.HalyardDir+"/"); ok {
			if files[name], err = textfile.ReadBytes(filepath.Join(a.plan.OutputDir, file)); err != nil {
				return err
			}
		}
	}
	backup, err := replaceFiles(a.plan.Base.Path, files)
	if err != nil {
		return err
	}
	if backup != "" {
		fmt.Fprintf(a.log, "Updated %s. The previous files are in %s.\n", a.plan.BasePath, backup)
	}
	// Without --quiet, hal redraws its list of tasks with escape codes, even in a log file.
	return a.run(ctx, nil, "hal", "deploy", "apply", "--quiet")
}

func (a applier) clouddriverDeployments() (deployments []string) {
	for i, service := range a.plan.Clouddriver.Services {
		name := "spin-" + service
		if a.plan.InstallMethod == spinnaker.Kustomize {
			name = a.plan.Spinnaker.Clouddrivers[i].Name
		}
		deployments = append(deployments, "deployment/"+name)
	}
	return deployments
}

func (a applier) waitForClouddriver(ctx context.Context) error {
	for _, deployment := range a.clouddriverDeployments() {
		if err := a.run(ctx, nil, a.kubectl("rollout", "status", deployment)...); err != nil {
			return err
		}
	}
	return nil
}

// waitForPlugin waits until Halyard or the operator has added this version of the plugin to a Deployment.
func (a applier) waitForPlugin(ctx context.Context, deployment string) error {
	image := "/clouddriver-plugin:" + release.Current().Tag()
	return waitForOperator(ctx, func() (bool, error) {
		var images strings.Builder
		err := runCommand(ctx, nil, &images, a.kubectl("get", deployment, "--ignore-not-found", "-o",
			"jsonpath={.spec.template.spec.initContainers[*].image}")...)
		found := strings.Contains(images.String(), image)
		if err == nil && !found && a.plan.InstallMethod == spinnaker.Halyard {
			err = fmt.Errorf("hal did not add the plugin to %s (check that it reads %s)", deployment, a.plan.BasePath)
		}
		return found, err
	})
}

func waitForOperator(ctx context.Context, isDone func() (bool, error)) error {
	for deadline := time.Now().Add(reconcileTimeout); ; {
		if done, err := isDone(); done || err != nil {
			return err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("the operator did not deploy the changes within %s (check its log)", reconcileTimeout)
		}
		if backoff.Sleep(ctx, reconcileInterval) != nil {
			return ctx.Err()
		}
	}
}
