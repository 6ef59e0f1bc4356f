package install

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func TestVault_PodsHaveLoginTokenAndFiles(t *testing.T) {
	pods := map[string]corev1.PodSpec{"chart": chartPods(t, renderChart(t, copyChart(t), `
config: {secrets: {vault: {url: "https://vault.example.com:8200", authMethod: KUBERNETES, role: fairlead}}}
accounts: [{name: prod-eu, kubeconfigFile: "encryptedFile:vault!e:secret!p:clusters/prod-eu!k:kubeconfig"}]
extraVolumes: [{name: vault, secret: {secretName: fairlead-agent-vault}}]
extraVolumeMounts: [{name: vault, mountPath: /etc/fairlead/vault, readOnly: true}]
`))[0]}
	for mode, component := range map[string]string{"agent": "rbac-deploy", "infrastructure": "kubeconfigs",
		"spinnaker-service": "kubeconfigs"} {
		all := renderObjects(t, func() ([]byte, error) { return buildOverlay(t, mode, component, "vault") })
		pods[mode] = deploymentOf(t, all, "fairlead-agent").Spec.Template.Spec
	}
	mount := corev1.VolumeMount{Name: "vault", MountPath: "/etc/fairlead/vault"}
	for name, pod := range pods {
		if token := pod.AutomountServiceAccountToken; token != nil && !*token {
			t.Errorf("%s: the service account token is not mounted", name)
		}
		hasVolume := slices.ContainsFunc(pod.Volumes, func(v corev1.Volume) bool {
			return v.Name == mount.Name && v.Secret.SecretName == "fairlead-agent-vault"
		})
		hasMount := slices.ContainsFunc(pod.Containers[0].VolumeMounts,
			func(m corev1.VolumeMount) bool { return m.Name == mount.Name && m.MountPath == mount.MountPath })
		if !hasVolume || !hasMount {
			t.Errorf("%s: the Secret is not mounted: %v", name, pod)
		}
	}
}
