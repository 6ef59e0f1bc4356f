package install

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// renderChart renders a chart for a cluster that serves additional APIs.
func renderChart(t *testing.T, chart, text string, apis ...string) renderedChart {
	t.Helper()
	rendered, err := renderForCluster(t, fakeAPIServer(t), chart, text, apis...)
	must.NoError(t, err)
	return rendered
}

// chartPods returns the pods of the Deployment and of the uninstall Job.
func chartPods(t *testing.T, rendered renderedChart) []corev1.PodSpec {
	t.Helper()
	all, err := ParseObjects([]byte(rendered.Manifest))
	must.NoError(t, err)
	return []corev1.PodSpec{deploymentOf(t, all, "fairlead-agent").Spec.Template.Spec,
		findObject[job](t, all, "Job", "fairlead-agent-leave").Spec.Template.Spec}
}

// restrictedPod returns the default security context with the given IDs.
func restrictedPod(user, group *int64) *corev1.PodSecurityContext {
	return &corev1.PodSecurityContext{RunAsNonRoot: new(true), RunAsUser: user, RunAsGroup: group, FSGroup: group,
		SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault}}
}

func TestChart_OmitsFixedIDsOnOpenShift(t *testing.T) {
	const openshift, other = "security.openshift.io/v1", "example.com/v1"
	fixed, custom := new(int64(65532)), new(int64(1000680000))
	for _, test := range []struct {
		values, api string
		user, group *int64
	}{
		{"", other, fixed, fixed},
		{"", openshift, nil, nil},
		{"openshift: true", other, nil, nil},
		{"openshift: false", openshift, fixed, fixed},
		{"podSecurityContext: {runAsUser: 1000680000}", other, custom, fixed},
		{"podSecurityContext: {runAsUser: 1000680000}", openshift, custom, nil},
		{"podSecurityContext: {runAsGroup: 0, fsGroup: 0}", other, fixed, new(int64(0))},
		// "helm upgrade --reuse-values" from an earlier release has none of these values.
		{"{openshift: null, podSecurityContext: null, securityContext: null}", other, fixed, fixed},
	} {
		for _, pod := range chartPods(t, renderChart(t, copyChart(t), test.values, test.api)) {
			if diff := cmp.Diff(restrictedPod(test.user, test.group), pod.SecurityContext); diff != "" {
				t.Errorf("%q with %s: %s", test.values, test.api, diff)
			}
		}
	}
}

func TestChart_OverridesContainerSecurityContext(t *testing.T) {
	want := &corev1.SecurityContext{ReadOnlyRootFilesystem: new(false), AllowPrivilegeEscalation: new(false),
		Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}}}
	for _, pod := range chartPods(t, renderChart(t, copyChart(t), "securityContext: {readOnlyRootFilesystem: false}")) {
		if diff := cmp.Diff(want, pod.Containers[0].SecurityContext); diff != "" {
			t.Error(diff)
		}
	}
}

func TestKustomize_OpenShiftComponentOmitsFixedIDs(t *testing.T) {
	all := renderObjects(t, func() ([]byte, error) { return buildOverlay(t, "agent", "rbac-deploy", "openshift") })
	got := deploymentOf(t, all, "fairlead-agent").Spec.Template.Spec.SecurityContext
	if diff := cmp.Diff(restrictedPod(nil, nil), got); diff != "" {
		t.Error(diff)
	}
}

func TestChart_ExplainsPlaceholderImage(t *testing.T) {
	const repository = "repository: registry.example.com/fairlead-agent"
	for _, test := range []struct {
		appVersion, image       string
		wantRepository, wantTag bool
	}{
		{"", "", true, true},
		{"", repository, false, true},
		{"", repository + ", tag: 9.1.0", false, false},
		{"9.1.0", "", true, false},
		{"9.1.0", repository, false, false},
	} {
		c := copyChart(t)
		if test.appVersion != "" {
			c = copyChart(t, "appVersion: "+test.appVersion)
		}
		rendered := renderChart(t, c, "image: {"+test.image+"}")
		for _, text := range []string{rendered.Notes, rendered.Manifest} {
			if strings.Contains(text, "image.repository to") != test.wantRepository ||
				strings.Contains(text, "image.tag to") != test.wantTag {
				t.Errorf("%+v:\n%s", test, text)
			}
		}
	}
}
