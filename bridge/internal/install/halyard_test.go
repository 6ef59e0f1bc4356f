package install

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
	corev1 "k8s.io/api/core/v1"

	"github.com/fairlead/fairlead/bridge/internal/install/detect"
	"github.com/fairlead/fairlead/bridge/internal/install/render"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func halyardHome(t *testing.T, split bool) string {
	return writeTree(t, t.TempDir(), map[string]string{
		"config": fmt.Sprintf(`# The team's comment.
currentDeployment: prod
deploymentConfigurations:
- name: staging
  deploymentEnvironment: &shared
    sidecars: {}
- name: prod
  version: 2026.2.3
  providers: {dockerRegistry: {accounts: [{name: hub, password: password-from-config}]}}
  deploymentEnvironment:
    <<: *shared
    location: delivery
    initContainers:
      clouddriver:
      - {name: other-plugin, image: example.com/other}
    haServices: {clouddriver: {enabled: %t, disableClouddriverRoDeck: true}}
`, split),
		"prod/profiles/clouddriver-local.yml": sqlProfile + "kubernetes.enabled: false\n" +
			"spinnaker:\n  extensibility:\n    plugins:\n      Acme.Other: {enabled: true}\n" +
			"---\nspring: {profiles: ro}\nsql: {read-only: true}\n",
		"prod/service-settings/clouddriver.yml": `kubernetes:
  securityContext: {runAsUser: 2000}
  volumes: [{id: plugins, type: emptyDir, mountPath: /opt/clouddriver/plugins/}]
`})
}

// document parses the first document of a file, and fails on duplicate keys.
func (o output) document(name string) *yaml.Node {
	o.t.Helper()
	documents, err := yamledit.Parse([]byte(o.read(name)))
	must.NoError(o.t, err)
	must.NoError(o.t, render.CheckDuplicateKeys(name, documents[0]))
	return yamledit.Root(documents[0])
}

func itemNames(n *yaml.Node) string {
	var names []string
	for _, item := range yamledit.Items(n) {
		names = append(names, yamledit.ItemName(item))
	}
	return strings.Join(names, " ")
}

func TestHalyard_MergesIntoTheUsersFiles(t *testing.T) {
	out := run(t, detect.Options{BasePath: halyardHome(t, false), ImagePullSecret: "pull"})
	expectContains(t, out.read("halyard/config"), "# The team's comment.", "password-from-config")
	deployments := yamledit.Get(out.document("halyard/config"), "deploymentConfigurations")
	if len(yamledit.Get(yamledit.FindItem(deployments, "staging"), "deploymentEnvironment", "sidecars").Content) > 0 {
		t.Error("the sidecar was added to another deployment through an alias")
	}
	environment := yamledit.Get(yamledit.FindItem(deployments, "prod"), "deploymentEnvironment")
	expectEqual(t, "sidecars", itemNames(yamledit.Get(environment, "sidecars", "spin-clouddriver")),
		spinnaker.BridgeContainerName)
	initContainers := yamledit.Get(environment, "initContainers", "clouddriver")
	expectEqual(t, "init containers", itemNames(initContainers), "other-plugin fairlead-plugin")
	expectEqual(t, "the init container's volume",
		itemNames(yamledit.Get(yamledit.FindItem(initContainers, spinnaker.PluginContainerName), "volumeMounts")),
		"plugins")

	settings := yamledit.Get(out.document("halyard/prod/service-settings/clouddriver.yml"), "kubernetes")
	expectEqual(t, "volumes", itemNames(yamledit.Get(settings, "volumes")), "plugins")
	expectEqual(t, "pull secrets", itemNames(yamledit.Get(settings, "imagePullSecrets")), "pull")
	expectEqual(t, "IDs",
		yamledit.GetString(settings, "securityContext", "runAsUser")+" "+yamledit.GetString(settings, "securityContext",
			"fsGroup"),
		"2000 ")

	const profileName = "halyard/prod/profiles/clouddriver-local.yml"
	profile := out.document(profileName)
	for _, plugin := range []string{"Acme.Other", "Fairlead.Bridge"} {
		expectEqual(t, plugin, yamledit.GetString(profile, "spinnaker", "extensibility", "plugins", plugin, "enabled"),
			"true")
	}
	expectEqual(t, "kubernetes.enabled",
		yamledit.GetString(profile, "kubernetes.enabled")+yamledit.GetString(profile, "kubernetes", "enabled"), "true")
	expectContains(t, out.read(profileName), "---\nspring: {profiles: ro}\nsql: {read-only: true}\n")
	expectContains(t, fmt.Sprint(out.Steps), "cp -R "+out.dir+"/halyard/. ")
}

func TestHalyard_MergesOnlyOnce(t *testing.T) {
	for _, split := range []bool{false, true} {
		first := run(t, detect.Options{BasePath: halyardHome(t, split)})
		home := filepath.Join(t.TempDir(), "hal")
		must.NoError(t, os.CopyFS(home, os.DirFS(filepath.Join(first.dir, render.HalyardDir))))
		_, err := Run(t.Context(), detect.Options{Registry: testRegistry, OutputDir: t.TempDir(), BasePath: home})
		expectContains(t, fmt.Sprint(err), "needs no new encryption key")
		second := run(t, detect.Options{BasePath: home, UseExistingKey: true})
		for _, name := range first.Files {
			if strings.HasPrefix(name, render.HalyardDir+"/") {
				var before, after any
				must.NoError(t, first.document(name).Decode(&before))
				must.NoError(t, second.document(name).Decode(&after))
				expectEqual(t, name, toYAML(t, after), toYAML(t, before))
			}
		}
	}
}

func TestHalyard_CoversEverySplitService(t *testing.T) {
	out := run(t, detect.Options{BasePath: halyardHome(t, true)})
	environment := yamledit.Get(yamledit.FindItem(yamledit.Get(out.document("halyard/config"),
		"deploymentConfigurations"), "prod"),
		"deploymentEnvironment")
	for _, service := range []string{"clouddriver-rw", "clouddriver-ro", "clouddriver-caching"} {
		expectEqual(t, "sidecars of "+service, itemNames(yamledit.Get(environment, "sidecars", "spin-"+service)),
			spinnaker.BridgeContainerName)
		settings := out.document("halyard/prod/service-settings/" + service + ".yml")
		expectEqual(t, "volumes of "+service, itemNames(yamledit.Get(settings, "kubernetes", "volumes")),
			spinnaker.PluginContainerName)
	}
	expectContains(t, fmt.Sprint(out.Warnings), "Clouddriver has other plugins")
	expectEqual(t, "selector", decode[corev1.Service](t, out.build(), "Service",
		detect.SidecarServiceName).Spec.Selector[spinnaker.AgentsLabel], "true")
}

func TestHalyard_RunsStandaloneBridges(t *testing.T) {
	out := run(t, detect.Options{Method: spinnaker.Standalone, BasePath: halyardHome(t, false)})
	if strings.Contains(out.read("halyard/config"), "name: "+spinnaker.BridgeContainerName) {
		t.Error("Halyard's config has a sidecar")
	}
	expectContains(t, out.read("halyard/prod/profiles/clouddriver-local.yml"), "bridge: https://fairlead-bridge:9092")
	expectContains(t, out.read("halyard/prod/service-settings/clouddriver.yml"), "id: "+render.PluginCertSecret)
	_, bridge := bridgeOf(t, out.build(), "fairlead-bridge")
	expectEqual(t, "address", spinnaker.LiteralEnvValue(bridge, detect.AdvertiseAddressEnvVar),
		"fairlead-bridge-grpc.delivery.svc:9091")
}

func TestHalyard_MountsEachSplitServicesOwnPluginVolume(t *testing.T) {
	home := halyardHome(t, true)
	settings := filepath.Join(home, "prod/service-settings")
	must.NoError(t, os.Rename(settings+"/clouddriver.yml", settings+"/clouddriver-rw.yml"))
	out := run(t, detect.Options{BasePath: home})
	lists := yamledit.Get(yamledit.FindItem(yamledit.Get(out.document("halyard/config"), "deploymentConfigurations"),
		"prod"),
		"deploymentEnvironment", "initContainers")
	for service, volume := range map[string]string{"clouddriver-rw": "plugins",
		"clouddriver-ro": spinnaker.PluginContainerName} {
		// Halyard uses the shared list for a service that has none.
		containers := cmp.Or(yamledit.Get(lists, "spin-"+service), yamledit.Get(lists, "clouddriver"))
		expectEqual(t, "init containers of "+service, itemNames(containers), "other-plugin fairlead-plugin")
		expectEqual(t, "plugin volume of "+service,
			itemNames(yamledit.Get(yamledit.FindItem(containers, spinnaker.PluginContainerName), "volumeMounts")),
			volume)
	}
}
