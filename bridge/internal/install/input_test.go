package install

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/install/detect"
)

func TestInstall_RejectsAConfigurationThatStopsTheBridge(t *testing.T) {
	forEachMethod(t, func(t *testing.T, options detect.Options) {
		options.BridgeConfigFile = tempFile(t, "agents: {advertize: x}")
		expectContains(t, runError(t, options), "would not start", "advertize", options.BridgeConfigFile+":1")
	})
}

func TestInstall_OnlyDoubtsAConfigurationWithUnreadableVariables(t *testing.T) {
	out := run(t, detect.Options{BasePath: releasedBase, BridgeConfigFile: tempFile(t, "log: {level: loud}"),
		BridgeExtrasFile: tempFile(t, "envFrom: [{secretRef: {name: settings}}]")})
	expectContains(t, fmt.Sprint(out.Warnings), "may not start", "log.level")
	expectEqual(t, "needs a review", out.NeedsReview, true)
}

func TestInstall_AcceptsBothNamesOfRenamedVariables(t *testing.T) {
	out := run(t, detect.Options{BasePath: releasedBase, BridgeExtrasFile: tempFile(t, `env:
- {name: FAIRLEAD_ACCOUNTS_MAXIMUM_PER_IDENTITY, value: "5"}
- {name: FAIRLEAD_PLUGIN_SHUTDOWN_TIMEOUT, value: 5m}`)})
	withoutExtras := run(t, detect.Options{BasePath: releasedBase})
	expectEqual(t, "warnings", fmt.Sprint(out.Warnings), fmt.Sprint(withoutExtras.Warnings))
}

func TestInstall_WarnsAboutDoubtfulInput(t *testing.T) {
	halyardWith := func(file, content string) string {
		return writeTree(t, halyardFixture(t), map[string]string{"default/" + file: content})
	}
	for want, options := range map[string]detect.Options{
		"did you mean FAIRLEAD_LOG_LEVEL": {BasePath: releasedBase,
			BridgeExtrasFile: tempFile(t, "env: [{name: FAIRLEAD_LOGS_LEVEL, value: debug}]")},
		"has several lines": {BasePath: releasedBase, DatabasePasswordFile: tempFile(t, "a: b\nc: d\n")},
		"expands the YAML aliases in profiles/spinnaker-local.yml": {
			BasePath: halyardWith("profiles/spinnaker-local.yml", "a: &a {b: c}\nd: *a\n")},
	} {
		expectContains(t, fmt.Sprint(run(t, options).Warnings), want)
	}
	merged := run(t, detect.Options{BasePath: halyardWith("service-settings/clouddriver.yml",
		"kubernetes: {podAnnotations: {"+detect.IstioInboundAnnotation+`: "8008"}}`)})
	expectEqual(t, "warns about merged ports", strings.Contains(fmt.Sprint(merged.Warnings), "replaces"), false)
}

func TestExtras_NameMissingSecretsAndConfigMaps(t *testing.T) {
	base := overlayBase(t, "secretGenerator: [{name: agents-ca, namespace: spinnaker, literals: [ca.crt=a]}]")
	options := run(t, detect.Options{BasePath: base}).upgradeOptions()
	options.BridgeExtrasFile = tempFile(t, testExtras+"envFrom: [{secretRef: {name: none, optional: true}}]")
	run(t, options).expectNoReview()

	options.BridgeExtrasFile = tempFile(t, `env: [{name: A, valueFrom: {secretKeyRef: {name: a, key: k}}}]
envFrom: [{configMapRef: {name: b}}]
volumeMounts: [{name: c, mountPath: /c}]
volumes: [{name: c, secret: {secretName: c}}]`)
	out := run(t, options)
	expectContains(t, fmt.Sprint(out.Warnings), "Secret a ", "ConfigMap b ", "Secret c ")
	expectEqual(t, "needs a review", out.NeedsReview, true)
}
