package render

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
	corev1 "k8s.io/api/core/v1"

	"github.com/fairlead/fairlead/bridge/internal/install/detect"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
)

// customizer applies a plan to the pods, Services and profiles of the embedded manifests.
type customizer struct {
	detect.Plan
	// extras is Bridge.Extras as YAML.
	extras *yaml.Node
}

func podSpec(object *yaml.Node) *yaml.Node { return yamledit.Get(object, "spec", "template", "spec") }

// envVar is an environment variable. An empty value removes the variable.
type envVar struct{ name, value string }

func (c *customizer) databaseVariables() []envVar {
	file := func(ref *spinnaker.SecretKeyRef) string {
		if ref == nil {
			return ""
		}
		return path.Join(secretMountPath(c.Base.SecretNameWithoutHash(ref.Secret)), ref.Key)
	}
	d := c.Database
	return []envVar{{detect.DSNEnvVar, d.DSN}, {detect.PasswordFileEnvVar, file(d.PasswordRef)},
		{detect.CAFileEnvVar, file(d.CACertRef)},
		{detect.TableNamespaceEnvVar, d.TableNamespace}}
}

func (c *customizer) bridgeVariables() []envVar {
	variables := append(c.databaseVariables(), envVar{detect.FiatURLEnvVar, c.Bridge.FiatURL},
		envVar{detect.AgentTLSNamesEnvVar, strings.Join(c.AgentAccess.TLSNames, ",")},
		envVar{detect.AdvertiseAddressEnvVar,
			c.AgentAccess.AdvertiseAddress},
		envVar{detect.RegistryEnvVar, c.Registry}, envVar{detect.PullSecretEnvVar, c.Bridge.PullSecret},
		envVar{detect.HealthFailAfterEnvVar, c.Bridge.HealthFailAfter},
		envVar{detect.CacheModeEnvVar, c.Cache.Variable})
	if c.AgentAccess.CoexistsWithArmory {
		variables = append(variables, envVar{detect.ListenAddressEnvVar, ":" +
			strconv.Itoa(detect.ArmoryCoexistencePort)})
	}
	if c.Standalone {
		variables = append(variables,
			envVar{detect.PluginTLSNamesEnvVar, "fairlead-bridge,fairlead-bridge." + c.Namespace + ".svc"})
	}
	return variables
}

func setVariables(container *yaml.Node, variables []envVar) {
	for _, v := range variables {
		if v.value == "" {
			yamledit.RemoveItems(container, "env", v.name)
			continue
		}
		item := yamledit.WithFlowStyle(yamledit.Mapping("name", v.name))
		yamledit.Set(item, "value", yamledit.Quoted(v.value))
		yamledit.PutItem(container, "env", item)
	}
}

// databaseSecrets maps each Secret that the database connection uses to the keys that it needs from that Secret.
func (c *customizer) databaseSecrets() map[string][]string {
	secrets := map[string][]string{}
	for _, ref := range []*spinnaker.SecretKeyRef{c.Database.PasswordRef, c.Database.CACertRef} {
		if ref != nil {
			secrets[ref.Secret] = append(secrets[ref.Secret], ref.Key)
		}
	}
	return secrets
}

// mountDatabaseSecrets mounts the database password and CA in a container. It mounts only those keys, because the
// user's Secret may also hold unrelated secrets.
func (c *customizer) mountDatabaseSecrets(pod, container *yaml.Node, reference func(secret string) string) {
	secrets := c.databaseSecrets()
	for i, secret := range slices.Sorted(maps.Keys(secrets)) {
		if secret == detect.KeySecretName &&
			yamledit.FindItem(yamledit.Get(container, "volumeMounts"), detect.KeySecretName) != nil {
			continue
		}
		name := "fairlead-database"
		if i > 0 {
			name += fmt.Sprintf("-%d", i+1)
		}
		source, keys := yamledit.Mapping("secretName", reference(secret)), yamledit.List()
		for _, key := range slices.Compact(secrets[secret]) {
			keys.Content = append(keys.Content, yamledit.Mapping("key", key, "path", key))
		}
		yamledit.Set(source, "items", keys)
		yamledit.Set(source, "defaultMode", &yaml.Node{Kind: yaml.ScalarNode, Value: "0440"})
		volume := yamledit.Mapping("name", name)
		yamledit.Set(volume, "secret", source)
		yamledit.PutItem(pod, "volumes", volume)

		mount := yamledit.WithFlowStyle(yamledit.Mapping("name", name, "mountPath",
			secretMountPath(c.Base.SecretNameWithoutHash(secret))))
		yamledit.Set(mount, "readOnly", &yaml.Node{Kind: yaml.ScalarNode, Value: "true"})
		yamledit.PutItem(container, "volumeMounts", mount)
	}
}

// customizePodSpec applies the plan to a pod specification, or to a patch for one.
func (c *customizer) customizePodSpec(pod *yaml.Node) {
	if bridge := yamledit.FindItem(yamledit.Get(pod, "containers"), spinnaker.BridgeContainerName); yamledit.Get(bridge,
		"image") != nil {
		setVariables(bridge, c.bridgeVariables())
		c.mountDatabaseSecrets(pod, bridge, c.Base.SecretNameWithoutHash)
		if c.AgentAccess.CoexistsWithArmory {
			yamledit.Set(yamledit.FindItem(yamledit.Get(bridge, "ports"), "grpc"), "containerPort",
				yamledit.Number(detect.ArmoryCoexistencePort))
		}
	}
	hasImage := func(container *yaml.Node) bool { return yamledit.Get(container, "image") != nil }
	containers := slices.Concat(yamledit.Items(yamledit.Get(pod, "initContainers")),
		yamledit.Items(yamledit.Get(pod, "containers")))
	if slices.ContainsFunc(containers, hasImage) {
		isClouddriver := yamledit.FindItem(yamledit.Get(pod, "initContainers"), spinnaker.PluginContainerName) != nil
		for _, secret := range c.Bridge.PullSecrets(isClouddriver) {
			yamledit.PutItem(pod, "imagePullSecrets", yamledit.WithFlowStyle(yamledit.Mapping("name", secret)))
		}
	}
	c.setUserAndGroupIDs(pod)
}

// customizeClouddriverPod is like customizePodSpec for a patch of the user's services.
func (c *customizer) customizeClouddriverPod(pod *yaml.Node, services ...string) {
	c.customizePodSpec(pod)
	c.removePodWideSettings(pod, services...)
	c.addExtras(pod)
}

// removePodWideSettings removes what would also affect the user's containers from a patch of the user's services. It
// keeps the settings of an earlier install, and a group that the plugin needs.
func (c *customizer) removePodWideSettings(pod *yaml.Node, services ...string) {
	var needsGroup, hasOwnSpread bool
	for _, service := range services {
		declared := c.Base.DeclaredPod(service)
		needsGroup = needsGroup || c.Security.NeedsFSGroup && declared.SecurityContext.FSGroup == nil &&
			(!c.HasHalyardSidecar() || declared.SecurityContext.RunAsUser == nil)
		hasOwnSpread = hasOwnSpread || len(declared.TopologySpreadConstraints) > 0
	}
	if hasOwnSpread || !c.SpreadsPods {
		yamledit.RemoveKeys(pod, "topologySpreadConstraints")
	}
	if !needsGroup {
		yamledit.RemoveKeys(pod, "securityContext")
		// Without a group, the files of a Secret belong to root. Only the containers that mount them can read them.
		yamledit.Walk(pod, func(n *yaml.Node) { yamledit.RemoveKeys(n, "defaultMode") })
	}
}

// setUserAndGroupIDs replaces the user and group IDs in every SecurityContext under n with Clouddriver's IDs. On
// OpenShift, which assigns the IDs itself, it removes them.
func (c *customizer) setUserAndGroupIDs(n *yaml.Node) {
	ids := map[string]*int64{"runAsUser": c.Security.RunAsUser, "runAsGroup": c.Security.RunAsGroup,
		"fsGroup": c.Security.FSGroup}
	yamledit.Walk(n, func(n *yaml.Node) {
		context := yamledit.Get(n, "securityContext")
		for field, id := range ids {
			if c.Security.OpenShift {
				yamledit.RemoveKeys(context, field)
			} else if id != nil && yamledit.Get(context, field) != nil {
				yamledit.Set(context, field, yamledit.Number(*id))
			}
		}
		if c.Security.OpenShift {
			// Remove the file mode 0440. Some security context constraints assign no FSGroup, and the container could
			// then not read the file.
			yamledit.RemoveKeys(n, "defaultMode")
			if context != nil && len(context.Content) == 0 {
				yamledit.RemoveKeys(n, "securityContext")
			}
		}
	})
}

// customizeResources applies the plan to the resources in a file.
func (c *customizer) customizeResources(f *File) {
	for _, document := range f.documents {
		object := yamledit.Root(document)
		if pod := podSpec(object); pod != nil {
			c.customizePodSpec(pod)
			c.addExtras(pod)
			c.annotatePods(yamledit.GetString(object, "metadata", "name"), object)
		}
		if yamledit.GetString(object, "kind") == "Service" &&
			yamledit.FindItem(yamledit.Get(object, "spec", "ports"), "grpc") != nil {
			c.editAgentService(object)
		}
		c.setNamespace(yamledit.Get(object, "metadata"))
	}
}

// setNamespace sets the namespace of one resource or generator. The kustomization's namespace field cannot be used
// instead, because it would also change the namespace of the user's resources.
func (c *customizer) setNamespace(n *yaml.Node) {
	if c.OmitsNamespace() {
		yamledit.RemoveKeys(n, "namespace")
	} else {
		yamledit.Set(n, "namespace", yamledit.Scalar(c.Namespace))
	}
}

// editAgentService applies the plan to the Service that agents connect to.
func (c *customizer) editAgentService(service *yaml.Node) {
	a := c.AgentAccess
	spec := yamledit.Get(service, "spec")
	yamledit.Set(yamledit.Get(service, "metadata"), "name", yamledit.Scalar(a.ServiceName))
	for _, key := range slices.Sorted(maps.Keys(a.Annotations)) {
		yamledit.Set(yamledit.EnsureMapping(service, "metadata", "annotations"), key,
			yamledit.Quoted(a.Annotations[key]))
	}
	for _, key := range slices.Sorted(maps.Keys(a.Labels)) {
		yamledit.Set(yamledit.EnsureMapping(service, "metadata", "labels"), key, yamledit.Quoted(a.Labels[key]))
	}
	if c.EncryptionKey.NeedsExistingKeyAnnotation {
		yamledit.Set(yamledit.EnsureMapping(service, "metadata", "annotations"), detect.ExistingKeyAnnotation,
			yamledit.Quoted("true"))
	}
	if a.CoexistsWithArmory {
		yamledit.Set(yamledit.Items(yamledit.Get(spec, "ports"))[0], "targetPort",
			yamledit.Number(detect.ArmoryCoexistencePort))
	}
	if a.ServiceSpec.Type == "" {
		return
	}
	yamledit.Set(spec, "type", yamledit.Scalar(string(a.ServiceSpec.Type)))
	if len(a.ServiceSpec.LoadBalancerSourceRanges) > 0 {
		yamledit.Set(spec, "loadBalancerSourceRanges", yamledit.List(a.ServiceSpec.LoadBalancerSourceRanges...))
	}
	if a.ServiceSpec.LoadBalancerClass != nil {
		yamledit.Set(spec, "loadBalancerClass", yamledit.Scalar(*a.ServiceSpec.LoadBalancerClass))
	}
	if a.ServiceSpec.LoadBalancerIP != "" {
		yamledit.Set(spec, "loadBalancerIP", yamledit.Scalar(a.ServiceSpec.LoadBalancerIP))
	}
	if a.ServiceSpec.ExternalTrafficPolicy != "" {
		yamledit.Set(spec, "externalTrafficPolicy", yamledit.Scalar(string(a.ServiceSpec.ExternalTrafficPolicy)))
	}
	if a.Port != detect.AgentPort && a.ServiceSpec.Type == corev1.ServiceTypeLoadBalancer {
		ports := yamledit.Get(spec, "ports")
		external := yamledit.Clone(ports.Content[0])
		yamledit.Set(external, "name", yamledit.Scalar("external"))
		yamledit.Set(external, "port", yamledit.Number(int64(a.Port)))
		ports.Content = append(ports.Content, external)
	}
}

// uninstallVariables returns the variables of the uninstall Job, which does not read the bridge configuration.
func (c *customizer) uninstallVariables() []envVar {
	if c.Cache.IsPolling() {
		return append(c.databaseVariables(), envVar{detect.CacheModeEnvVar, c.Cache.Mode})
	}
	return c.databaseVariables()
}

// secretMountPath returns the directory at which containers mount a Secret.
func secretMountPath(secret string) string {
	if secret == detect.KeySecretName {
		return "/etc/fairlead"
	}
	return path.Join(detect.SecretsDirectory, secret)
}
