package install

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/fairlead/fairlead/bridge/internal/install/detect"
	"github.com/fairlead/fairlead/bridge/internal/install/render"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// profilesOf returns the files in the configuration directory of a Deployment.
func profilesOf(t *testing.T, objects objectSet, deployment string) map[string]spinnaker.ProfileFile {
	t.Helper()
	files, err := spinnaker.MountedProfiles(decode[appsv1.Deployment](t, objects, "Deployment", deployment),
		func(ref spinnaker.ObjectRef) (map[string][]byte, error) {
			configMap := decode[corev1.ConfigMap](t, objects, ref.Kind, ref.Name)
			return spinnaker.MergeData(configMap.BinaryData, configMap.Data), nil
		})
	must.NoError(t, err)
	return files
}

func TestKustomize_InstallsIntoReleasedBase(t *testing.T) {
	for method, deployment := range map[spinnaker.Method]string{spinnaker.Kustomize: "clouddriver",
		spinnaker.Standalone: "fairlead-bridge"} {
		objects := run(t, detect.Options{Method: method, BasePath: releasedBase, ImagePullSecret: "pull"}).build()
		d, bridge := bridgeOf(t, objects, deployment)
		expectEqual(t, "DSN", spinnaker.LiteralEnvValue(bridge, detect.DSNEnvVar), "clouddriver_migrate@tcp(mariadb:3306)/clouddriver?tls=preferred")
		expectEqual(t, "password", mountedFile(t, objects, d, bridge, detect.PasswordFileEnvVar), "password-from-base")
		expectEqual(t, "key length", len(mountedFile(t, objects, d, bridge, "FAIRLEAD_KEY_FILE")), 45)
		expectEqual(t, "registry", spinnaker.LiteralEnvValue(bridge, detect.RegistryEnvVar), testRegistry)
		expectEqual(t, "pull secrets", fmt.Sprint(d.Spec.Template.Spec.ImagePullSecrets), "[{pull}]")
		for _, service := range []string{"clouddriver", "gate"} {
			expectContains(t, string(profilesOf(t, objects, service)["fairlead/spinnaker.yml"].Content), "256KB")
		}
		expectContains(t, string(profilesOf(t, objects, "clouddriver")["fairlead/clouddriver.yml"].Content),
			"Fairlead.Bridge")
		for _, object := range objects {
			expectEqual(t, "namespace of "+object.GetName(), object.GetNamespace(), "spinnaker")
		}
	}
}

func TestKustomize_FitsTheUsersPatches(t *testing.T) {
	// A strategic merge patch puts the new volume and the new container first.
	out := run(t, detect.Options{BasePath: overlayBase(t, `namespace: delivery
namePrefix: team-
commonLabels: {team: delivery}
secretGenerator: [{name: db, literals: [password=password-from-generator, other=x]}]
patches:
  - target: {kind: Deployment, name: clouddriver}
    patch: |
      kind: Deployment
      metadata: {name: any}
      spec:
        template:
          spec:
            securityContext: {runAsUser: 2000, runAsGroup: 3000, fsGroup: 4000}
            volumes: [{name: plugins, emptyDir: {}}]
            containers:
              - {name: proxy, image: proxy}
              - name: clouddriver
                volumeMounts: [{name: plugins, mountPath: /plugins}]
                env:
                  - {name: SPINNAKER_EXTENSIBILITY_PLUGINSROOTPATH, value: /plugins}
                  - {name: CLOUDDRIVER_MARIADB, value: null, valueFrom: {secretKeyRef: {name: db, key: password}}}
`)})
	objects := out.build()
	d, bridge := bridgeOf(t, objects, "team-clouddriver")
	expectEqual(t, "password", mountedFile(t, objects, d, bridge, detect.PasswordFileEnvVar), "password-from-generator")
	expectContains(t, out.read("fairlead/clouddriver.yml"), "secretName: team-db\n")
	expectEqual(t, "IDs", fmt.Sprint(*bridge.SecurityContext.RunAsUser, *bridge.SecurityContext.RunAsGroup,
		*d.Spec.Template.Spec.SecurityContext.FSGroup), "2000 3000 4000")
	expectEqual(t, "volume of other plugins", spinnaker.VolumeMountedAt(d, "/plugins"), "plugins")
	expectEqual(t, "volume of the jar", spinnaker.VolumeMountedAt(d, "/plugins/"+render.PluginJar),
		spinnaker.PluginContainerName)
	expectContains(t, string(profilesOf(t, objects, "team-clouddriver")["fairlead/clouddriver.yml"].Content),
		"plugins-root-path: /plugins\n")
	service := decode[corev1.Service](t, objects, "Service", detect.SidecarServiceName)
	if service.Namespace != "delivery" ||
		!labels.SelectorFromSet(service.Spec.Selector).Matches(labels.Set(d.Spec.Template.Labels)) {
		t.Errorf("Service in %s selects %v", service.Namespace, service.Spec.Selector)
	}

	job := decode[batchv1.Job](t, parseObjects(t, out.read(render.UninstallFile)), "Job", "fairlead-uninstall")
	expectEqual(t, "the Job's password", mountedFile(t, objects,
		&appsv1.Deployment{Spec: appsv1.DeploymentSpec{Template: job.Spec.Template}},
		&job.Spec.Template.Spec.Containers[0], detect.PasswordFileEnvVar), "password-from-generator")
}

func TestKustomize_PatchesEverySplitClouddriver(t *testing.T) {
	base, files := t.TempDir(), map[string]string{}
	var manifests []string
	for _, object := range buildObjects(t, releasedBase) {
		manifest := toYAML(t, object.Object)
		if object.GetName() != "clouddriver" {
			manifests = append(manifests, manifest)
			continue
		}
		for _, suffix := range []string{"-ro", "-rw"} {
			manifests = append(manifests,
				strings.ReplaceAll(manifest, "name: clouddriver\n", "name: clouddriver"+suffix+"\n"))
		}
	}
	files["all.yml"], files[render.KustomizationFile] = strings.Join(manifests, "---\n"), "resources: [all.yml]"
	objects := run(t, detect.Options{BasePath: writeTree(t, base, files)}).build()
	for _, service := range []string{"clouddriver-rw", "clouddriver-ro"} {
		d, _ := bridgeOf(t, objects, service)
		expectEqual(t, "containers of "+service, len(d.Spec.Template.Spec.Containers), 2)
		expectContains(t, string(profilesOf(t, objects, service)["fairlead/clouddriver.yml"].Content),
			"Fairlead.Bridge")
	}
	expectEqual(t, "selector", decode[corev1.Service](t, objects, "Service", detect.SidecarServiceName).
		Spec.Selector[spinnaker.NameLabel], "clouddriver-rw")
}

func TestKustomize_LeavesNamespaceToKubectlIfTheBaseDoes(t *testing.T) {
	base := writeTree(t, overlayBase(t, ""), map[string]string{
		"upstream/kustomization.yml": "resources: [base]\ncomponents: [components/mariadb]\n"})
	out := run(t, detect.Options{BasePath: filepath.Join(base, render.KustomizationFile)})
	expectContains(t, string(profilesOf(t, out.build(), "gate")["fairlead/spinnaker.yml"].Content), "256KB")
	expectContains(t, fmt.Sprint(out.Steps), "kubectl -n spinnaker apply -k")
}

func TestAgentService_IsALoadBalancerOnlyWithSourceRanges(t *testing.T) {
	options := detect.Options{BasePath: releasedBase, AgentAddress: "bridges.example.com:443",
		TLSNames:           []string{"192.0.2.1"},
		ServiceAnnotations: []string{"example.com/internal=true"}}
	out := run(t, options)
	expectEqual(t, "type", decode[corev1.Service](t, out.build(), "Service", detect.SidecarServiceName).Spec.Type, "")
	expectContains(t, fmt.Sprint(out.Warnings), "Route bridges.example.com:443 to port 9091")

	options.LoadBalancerSourceRanges = []string{"10.0.0.0/8", "::/0"}
	out = run(t, options)
	objects := out.build()
	service := decode[corev1.Service](t, objects, "Service", detect.SidecarServiceName)
	expectEqual(t, "Service", fmt.Sprint(service.Spec.Type, service.Spec.LoadBalancerSourceRanges, service.Annotations,
		service.Spec.Ports[1].Port, service.Spec.Ports[1].TargetPort.IntVal),
		"LoadBalancer[10.0.0.0/8 ::/0] map[example.com/internal:true] 443 9091")
	expectContains(t, fmt.Sprint(out.Warnings), "from any address")
	_, bridge := bridgeOf(t, objects, "clouddriver")
	expectEqual(t, "advertised address", spinnaker.LiteralEnvValue(bridge, detect.AdvertiseAddressEnvVar),
		"bridges.example.com:443")
	expectContains(t, spinnaker.LiteralEnvValue(bridge, detect.AgentTLSNamesEnvVar), "bridges.example.com,192.0.2.1,spin-clouddriver-grpc.spinnaker.svc,")
}

func TestAgentService_LeavesArmoryItsPortAndName(t *testing.T) {
	objects := run(t, detect.Options{BasePath: writeTree(t, overlayBase(t, ""), map[string]string{
		"upstream/base/clouddriver/files/clouddriver.yml": "spinnaker.extensibility.plugins: {Armory.Kubesvc: {enabled: true}}",
	})}).build()
	if objects.find("Service", detect.SidecarServiceName) != nil {
		t.Error("the output replaces Armory's Service")
	}
	_, bridge := bridgeOf(t, objects, "clouddriver")
	expectEqual(t, "ports", fmt.Sprint(spinnaker.LiteralEnvValue(bridge, detect.ListenAddressEnvVar), " ",
		bridge.Ports[0].ContainerPort,
		decode[corev1.Service](t, objects, "Service",
			detect.ArmoryCoexistenceServiceName).Spec.Ports[0].TargetPort.IntVal), ":9191 9191 9191")
}
