package install

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/plugin-descriptor/deck"
	deckrepo "github.com/fairlead/fairlead/plugin-descriptor/deck/repository"
	"github.com/fairlead/fairlead/testenv"
)

const otherDeckPlugin, otherDeckScript = "Acme.Deck", "export const plugin = {};"

// TestDeckPlugin_IsServedByGate runs a real Gate on the volumes and the profile that each method generates.
func TestDeckPlugin_IsServedByGate(t *testing.T) {
	pod := &Pod{Dir: t.TempDir()}
	localProfile, otherProfile := filepath.Join(pod.Dir, "gate-local.yml"), writeOtherDeckPlugin(t)
	env := testenv.UpForTest(t, testenv.Options{Cluster: testenv.EmbeddedCluster, WithoutKubectl: true, Gate: true,
		ConfigureService: func(name string, settings map[string]any) {
			if name != "gate" {
				return
			}
			settings["spring.config.import"] = []string{"file:" + otherProfile, "optional:file:" + localProfile,
				"optional:file:" + pod.volumeDir("config") + "/*/"}
			settings["spinnaker.extensibility.deck-proxy.cache-refresh-interval-ms"] = 500
			// Use the login of spinnaker-kustomize, because header authentication rejects every anonymous request.
			delete(settings, "header")
			settings["security.basicform.enabled"] = true
			settings["spring.security.user"] = map[string]any{"name": "admin", "password": "test-password"}
			// Halyard generates this empty mapping.
			settings["spinnaker.extensibility.repositories"] = map[string]any{}
		}})
	start := func(t *testing.T, gate *appsv1.Deployment, profile string, objects []*object) {
		t.Helper()
		must.NoError(t, os.RemoveAll(pod.volumeDir("")))
		pod.Spec, pod.Objects = gate.Spec.Template.Spec, append(objects, halyardProfiles("{}"))
		must.NoError(t, pod.Prepare())
		must.NoError(t, os.WriteFile(localProfile, []byte(pod.localizePaths(profile)), 0o600))
		must.NoError(t, env.Restart(t.Context(), "gate", 0, true))
	}
	empty := filepath.Join(writeFiles(t, map[string]string{"empty.yml": "{}"}), "empty.yml")

	t.Run("KustomizeWithUpgrade", func(t *testing.T) {
		_, all := sourceInstaller.generate(t, "kustomize", kustomizeBase)
		start(t, deploymentOf(t, all, "gate"), "{}", all)
		awaitDeckPlugin(t, env, deck.Script())

		script := append(deck.Script(), "// next release …\n"...)
		files, err := deckrepo.Files(script)
		must.NoError(t, err)
		pod.Edit = func(name string, content []byte) ([]byte, error) {
			if upgraded, ok := files[filepath.Base(name)]; ok {
				return upgraded, nil
			}
			return content, nil
		}
		defer func() { pod.Edit = nil }()
		must.NoError(t, pod.Prepare())
		awaitDeckPlugin(t, env, script)
	})
	t.Run("OperatorWithLateConfigMap", func(t *testing.T) {
		_, all := sourceInstaller.operator(t)
		service := all[slices.IndexFunc(all, func(o *object) bool { return o.GetKind() == "SpinnakerService" })]
		gate, _ := renderOperatorService(t, service, "spin-gate")
		profile, _, err := unstructured.NestedMap(service.Object, "spec", "spinnakerConfig", "profiles", "gate")
		must.NoError(t, err)
		start(t, gate, asYAML(t, profile), nil)
		awaitDeckPlugin(t, env, nil)

		pod.Objects = all
		must.NoError(t, pod.Prepare())
		awaitDeckPlugin(t, env, deck.Script())
	})
	t.Run("HalyardWithRemoval", func(t *testing.T) {
		base := halyardBase(t)
		directory, all := sourceInstaller.generate(t, "halyard", base)
		files := filepath.Join(directory, "halyard/default")
		gate, err := HalyardDeployment("spin-gate", empty, filepath.Join(files, "service-settings/gate.yml"))
		must.NoError(t, err)
		start(t, gate, readFile(t, filepath.Join(files, "profiles/gate-local.yml")), all)
		awaitDeckPlugin(t, env, deck.Script())

		off := sourceInstaller.runInstall(t, "--offline", "--base", base, "--deck-plugin=false")
		pod.Objects = append(renderObjects(t, func() ([]byte, error) { return Kustomize(off) }), halyardProfiles("{}"))
		must.NoError(t, pod.Prepare())
		awaitDeckPlugin(t, env, nil)
	})
}

// writeOtherDeckPlugin writes the repository of a user's Deck plugin, and returns the path of Gate's profile for it.
func writeOtherDeckPlugin(t *testing.T) string {
	t.Helper()
	files, err := deckrepo.Files([]byte(otherDeckScript))
	must.NoError(t, err)
	directory := writeFiles(t, map[string]string{
		deckrepo.BundleFile: string(files[deckrepo.BundleFile]),
		deckrepo.IndexFile:  strings.ReplaceAll(string(files[deckrepo.IndexFile]), deck.PluginID, otherDeckPlugin),
	})
	rename := strings.NewReplacer(deck.PluginID, otherDeckPlugin, deckrepo.Name+":", "acme:")
	profile := rename.Replace(string(deckrepo.GateProfile(directory)))
	return filepath.Join(writeFiles(t, map[string]string{"acme.yml": profile}), "acme.yml")
}

// awaitDeckPlugin waits until Gate serves the user's plugin, and script as Fairlead's plugin. If script is nil, Gate
// must not list Fairlead's plugin. The requests are anonymous, like a browser's import from another origin.
func awaitDeckPlugin(t *testing.T, env *testenv.Env, script []byte) {
	t.Helper()
	want := map[string][]byte{otherDeckPlugin: []byte(otherDeckScript)}
	if script != nil {
		want[deck.PluginID] = script
	}
	must.NoError(t, testenv.Wait(must.Context(t, time.Minute), func(ctx context.Context) error {
		content, err := getDeckAsset(ctx, env, "plugin-manifest.json")
		if err != nil {
			return err
		}
		var manifest []struct{ ID, Version string }
		if err := json.Unmarshal(content, &manifest); err != nil {
			return err
		}
		got := map[string][]byte{}
		for _, plugin := range manifest {
			if got[plugin.ID], err = getDeckAsset(ctx, env, plugin.ID+"/"+plugin.Version+"/index.js"); err != nil {
				return err
			}
		}
		if len(manifest) != len(want) || !maps.EqualFunc(got, want, bytes.Equal) {
			return fmt.Errorf("unexpected plugins or scripts: %s", content)
		}
		return nil
	}))
}

func getDeckAsset(ctx context.Context, env *testenv.Env, path string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, env.Gate.URL+"/plugins/deck/"+path, nil)
	if err != nil {
		return nil, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("GET %s: HTTP %d", path, response.StatusCode)
	}
	return io.ReadAll(response.Body)
}
