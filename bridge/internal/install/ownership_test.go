package install

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/install/detect"
	"github.com/fairlead/fairlead/bridge/internal/install/render"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// halyardFixture returns a copy of a Halyard directory without Fairlead.
func halyardFixture(t *testing.T) string {
	t.Setenv("TMPDIR", t.TempDir()) // for backups
	home := t.TempDir()
	must.NoError(t, os.CopyFS(home, os.DirFS("testdata/halyard-original")))
	return home
}

func readTree(t *testing.T, directory string) (all string) {
	must.NoError(t, filepath.WalkDir(directory, func(file string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(file)
		all += strings.TrimPrefix(file, directory) + "\n" + string(content)
		return err
	}))
	return all
}

func TestInstall_SetsNothingForTheWholePod(t *testing.T) {
	forEachMethod(t, func(t *testing.T, options detect.Options) {
		out := run(t, options)
		podWide := regexp.MustCompile(`(fsGroup|topologySpreadConstraints|affinity|defaultMode):`)
		notPatches := []string{"fairlead/bridges.yml", "spinnakerservice.yml", render.UninstallFile, detect.RecordFile}
		for _, name := range out.Files {
			if !slices.Contains(notPatches, name) {
				expectEqual(t, name, podWide.FindString(out.read(name)), "")
			}
		}
		expectEqual(t, "labels", len(out.build().find("Service", out.plan.AgentAccess.ServiceName).GetLabels()), 0)
	})
}

func TestHalyard_SetsAGroupOnlyForAnUnknownImage(t *testing.T) {
	const settings = "default/service-settings/clouddriver.yml"
	for content, want := range map[string]string{"{}": "map[]", "artifactId: example.com/cd": "map[fsGroup:10111]"} {
		home := writeTree(t, halyardFixture(t), map[string]string{settings: content})
		document := run(t, detect.Options{BasePath: home}).document("halyard/" + settings)
		context := yamledit.Get(document, "kubernetes", "securityContext")
		expectEqual(t, "security context", fmt.Sprint(yamledit.Flatten(context)), want)
	}
}

func TestHalyard_UpgradesAnEditedInstallForEveryLayout(t *testing.T) {
	for _, split := range []string{"false", "yes"} {
		home := halyardFixture(t)
		run(t, detect.Options{BasePath: home, AgentAddress: "bridges.example.com"}).copyToHalyard()
		editFile(t, home+"/config", "enabled: false", "enabled: "+split)
		config, err := os.ReadFile(home + "/config")
		must.NoError(t, err)
		editEverySidecar := strings.NewReplacer("env:\n", "env:\n          HTTPS_PROXY: http://proxy\n",
			"secretVolumeMounts:\n", "secretVolumeMounts:\n        - {secretName: agents-ca, mountPath: /etc/agents-ca}\n")
		must.NoError(t, os.WriteFile(home+"/config", []byte(editEverySidecar.Replace(string(config))), 0o600))
		out := run(t, detect.Options{BasePath: home, UseExistingKey: true})
		out.expectNoReview()
		expectContains(t, out.read("fairlead/service.yml"), spinnaker.AgentsLabel)
		hal := out.copyToHalyard()
		for _, service := range spinnaker.AllClouddriverServices() {
			expectContains(t, toYAML(t, spinnaker.HalyardBridge(hal.DeploymentEnvironment(), service)), "http://proxy",
				"/etc/agents-ca", "bridges.example.com:9091", "clouddriver-plugin")
			settings := yamledit.Flatten(yamledit.Get(yamledit.Root(hal.ServiceSettings[service]), "kubernetes"))
			expectEqual(t, "user", settings["securityContext.runAsUser"], "")
			expectEqual(t, "volume", settings["volumes[0].id"], spinnaker.PluginContainerName)
			expectEqual(t, service+" accepts agents", settings["podLabels."+spinnaker.AgentsLabel] == "true",
				service == "clouddriver" || service == "clouddriver-rw")
		}
	}
}

func TestRemoveFromHalyard_RestoresTheOriginalFiles(t *testing.T) {
	for _, methods := range [][]spinnaker.Method{{}, {"", ""}, {spinnaker.Standalone, ""}} {
		home := halyardFixture(t)
		for _, method := range methods {
			run(t, detect.Options{BasePath: home, Method: method, UseExistingKey: true,
				ImagePullSecret: "pull"}).copyToHalyard()
		}
		_, _, err := RemoveFromHalyard(home)
		must.NoError(t, err)
		expectEqual(t, fmt.Sprint(methods), readTree(t, home), readTree(t, "testdata/halyard-original"))
	}
}

func TestRemoveFromHalyard_KeepsTheUsersSettings(t *testing.T) {
	const profile, settings = "/default/profiles/spinnaker-local.yml", "/default/service-settings/clouddriver.yml"
	const own = "kubernetes:\n  securityContext: {runAsUser: 10111}\n  imagePullSecrets: [pull]\n"
	home := writeTree(t, halyardFixture(t), map[string]string{settings: own,
		"default/profiles/gate-local.yml": "# disabled: true\n",
		profile:                           "# Many accounts.\nserver.max-http-header-size: 64KB\n"})
	for range 2 {
		run(t, detect.Options{BasePath: home, UseExistingKey: true, ImagePullSecret: "pull"}).copyToHalyard()
	}
	editFile(t, home+profile, "request-header-size: 256KB", "request-header-size: 1MB")
	installed := readTree(t, home)
	_, backup, err := RemoveFromHalyard(home)
	must.NoError(t, err)
	expectEqual(t, "backup", readTree(t, backup), installed)
	expectContains(t, readTree(t, home), own, "# Many accounts.\nserver.max-http-header-size: 64KB", "size: 1MB",
		"gate-local.yml\n# disabled: true\n/")
}

// fakeCommands replaces PATH with a directory of shell scripts.
func fakeCommands(t *testing.T, scripts map[string]string) {
	directory := t.TempDir()
	for name, script := range scripts {
		must.NoError(t, os.WriteFile(filepath.Join(directory, name), []byte("#!/bin/sh\n"+script), 0o700))
	}
	t.Setenv("PATH", directory)
}

func TestApply_ChangesHalyardOnlyAfterKubectlSucceeds(t *testing.T) {
	home := halyardFixture(t)
	out, original := run(t, detect.Options{BasePath: home}), readTree(t, home)
	apply := func(scripts map[string]string) string {
		fakeCommands(t, scripts)
		return fmt.Sprint(out.Apply(t.Context(), "", io.Discard))
	}
	expectContains(t, apply(map[string]string{"kubectl": ""}), "nothing was applied", `"hal"`)
	expectContains(t, apply(map[string]string{"hal": "", "kubectl": `echo 'patch {"key":"a"} denied' >&2; exit 1`}),
		"patch (omitted) denied")
	expectEqual(t, "Halyard's files", readTree(t, home), original)
	expectContains(t, apply(map[string]string{"hal": "", "kubectl": ""}), "hal did not add the plugin")
	image := regexp.MustCompile(`\S+/clouddriver-plugin:\S+`).FindString(out.read("halyard/config"))
	printImage := `case "$*" in *initContainers*) echo ` + image + `; esac`
	expectEqual(t, "error", apply(map[string]string{"hal": "", "kubectl": printImage}), "<nil>")
	expectEqual(t, "Halyard's files", readTree(t, home), readTree(t, out.dir+"/halyard"))
	expectEqual(t, "remaining steps", len(out.Steps), 3)
	expectContains(t, fmt.Sprint(out.Steps[2]), "Move an account", "agent join", "adopt --accounts NAME")
}

func TestApply_RejectsAnotherClusterThanHalyards(t *testing.T) {
	home := halyardFixture(t)
	editFile(t, home+"/config", "  deploymentEnvironment:\n",
		"      accounts: [{name: prod}]\n  deploymentEnvironment:\n    accountName: prod\n")
	staging := fakeCluster{objects: halyardService(t, "spinnaker", "clouddriver", sqlProfile)}
	out := run(t, detect.Options{BasePath: home, Cluster: staging.start(t)})
	fakeCommands(t, map[string]string{"hal": "", "kubectl": "printf another-uid"})
	expectContains(t, fmt.Sprint(out.Apply(t.Context(), "", io.Discard)), `not the cluster of Halyard's account "prod"`)
}

func TestApply_LeavesOnlyTheRemainingSteps(t *testing.T) {
	for kubectl, want := range map[string][3]bool{
		`case "$*" in *apply*) exit 1; esac`:   {true, true, true},
		`case "$*" in *rollout*) exit 1; esac`: {false, true, true},
		"":                                     {false, false, true},
	} {
		out := run(t, detect.Options{BasePath: releasedBase})
		fakeCommands(t, map[string]string{"kubectl": kubectl})
		expectEqual(t, "succeeded", out.Apply(t.Context(), "", io.Discard) == nil, kubectl == "")
		for i, text := range []string{"apply -k", "rollout status deployment/clouddriver", "earlier output"} {
			expectEqual(t, kubectl+": "+text, strings.Contains(fmt.Sprint(out.Steps), text), want[i])
		}
	}
}
