package install

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/fairlead/fairlead/internal/testing/must"
)

type (
	object = unstructured.Unstructured
	job    = batchv1.Job
)

func renderObjects(t *testing.T, render func() ([]byte, error)) []*object {
	t.Helper()
	manifests, err := render()
	must.NoError(t, err)
	all, err := ParseObjects(manifests)
	must.NoError(t, err)
	return all
}

func findObject[T any](t *testing.T, all []*object, kind, name string) *T {
	t.Helper()
	found, err := Find[T](all, kind, name)
	must.NoError(t, err)
	return found
}

// sortVolumes sorts the volumes and volume mounts, whose order is not significant.
func sortVolumes(spec *corev1.PodSpec) {
	slices.SortFunc(spec.Volumes, func(a, b corev1.Volume) int { return strings.Compare(a.Name, b.Name) })
	for i := range spec.Containers {
		slices.SortFunc(spec.Containers[i].VolumeMounts, func(a, b corev1.VolumeMount) int {
			return strings.Compare(a.MountPath, b.MountPath)
		})
	}
}

// buildOverlay builds a mode's kustomization with the given components instead of its own, like a user's overlay.
func buildOverlay(t *testing.T, mode string, components ...string) ([]byte, error) {
	t.Helper()
	// Copy the tree, because kustomize requires relative paths below a common root.
	root := t.TempDir()
	must.NoError(t, os.CopyFS(root, os.DirFS(filepath.Join(agentDeployDir, "kustomize"))))
	file := filepath.Join(root, mode, "kustomization.yaml")
	content, err := os.ReadFile(file)
	must.NoError(t, err)
	var text strings.Builder
	skip := false
	for line := range strings.Lines(string(content)) {
		if skip = skip && strings.HasPrefix(line, " "); skip {
			continue
		}
		text.WriteString(line)
		if strings.HasPrefix(line, "components:") {
			skip = true
			for _, c := range components {
				fmt.Fprintf(&text, "  - ../components/%s\n", c)
			}
		}
	}
	must.NoError(t, os.WriteFile(file, []byte(text.String()), 0o644))
	return Kustomize(filepath.Join(root, mode))
}
