package execute

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"

	"github.com/fairlead/fairlead/agent/internal/config"
)

// Clouddriver looks for a version whose last applied configuration equals the manifest, ignoring metadata.
func TestRead_HasLastAppliedForEveryApplyMode(t *testing.T) {
	t.Parallel()
	const versioned = `"annotations":{"artifact.spinnaker.io/name":"big","artifact.spinnaker.io/version":"v000"}`
	const serverSideAnnotation = `{"` + config.ServerSideAnnotation + `":"enabled",`
	for name, manifest := range map[string]string{
		"client-side":            largeConfigMap(versioned),
		"server-side by request": largeConfigMap(strings.Replace(versioned, "{", serverSideAnnotation, 1)),
		"too large":              largeConfigMap(versioned, "a", "b"),
	} {
		t.Run(name, func(t *testing.T) {
			env := newTestEnv(t)
			for range 2 {
				if out := env.run(apply(manifest).op(env.agentNS)); out.exitCode != 0 {
					t.Fatal(out.stderr)
				}
				for _, s := range []step{get("cm", "big"), list("configMap", "", ""), getByNames(nil, "cm/big")} {
					last := lastAppliedOf(t, env.run(s.op(env.agentNS)).stdout)
					if diff := cmp.Diff(withoutMetadata(t, manifest), last); diff != "" {
						t.Errorf("%v (- manifest, + last applied configuration):\n%.2000s", s.arguments, diff)
					}
				}
			}
		})
	}
}

func withoutMetadata(t *testing.T, manifest string) map[string]any {
	t.Helper()
	var object map[string]any
	if err := json.Unmarshal([]byte(manifest), &object); err != nil {
		t.Fatalf("%v: %.200s", err, manifest)
	}
	delete(object, "metadata")
	return object
}

// lastAppliedOf returns the last applied configuration of the resource "big" in output, which is a resource or a list.
func lastAppliedOf(t *testing.T, output string) map[string]any {
	t.Helper()
	type object struct {
		Metadata struct {
			Name        string
			Annotations map[string]string
		}
	}
	var read struct {
		object
		Items []object
	}
	if err := json.Unmarshal([]byte(output), &read); err != nil {
		t.Fatalf("%v: %.200s", err, output)
	}
	for _, o := range append(read.Items, read.object) {
		if o.Metadata.Name == "big" && o.Metadata.Annotations[corev1.LastAppliedConfigAnnotation] != "" {
			return withoutMetadata(t, o.Metadata.Annotations[corev1.LastAppliedConfigAnnotation])
		}
	}
	return nil
}

func TestRead_RestoresLastAppliedOnlyForLargeVersions(t *testing.T) {
	const versioned = `"annotations":{"artifact.spinnaker.io/version":"v000"}`
	for name, manifest := range map[string]string{
		"small":       largeConfigMap(versioned),
		"unversioned": largeConfigMap(spinnakerAnnotations, "a", "b"),
	} {
		runInMemory(t, func(t *testing.T, f *diagnoseFixture) {
			f.mustRun(apply(manifest, "--server-side").op("default"))
			if got := lastAppliedOf(t, f.mustRun(get("cm", "big").op("default"))); got != nil {
				t.Errorf("%s: got the last applied configuration %.200v", name, got)
			}
		})
	}
}
