package install

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/operator"
)

// The names of the generated directories, files and Secrets.
const (
	componentDir      = "fairlead"
	optionalDir       = "optional"
	halyardDir        = "halyard"
	kustomizationFile = "kustomization.yaml"
	secretsDir        = "secrets"
	uninstallFile     = optionalDir + "/uninstall.yml"
	copiedBaseFile    = "spinnakerservice.yml"
	pluginCertSecret  = "fairlead-plugin-certificate"
)

// renderer generates the files that all methods have in common.
type renderer struct {
	customizer
	*Result
}

// renderFiles generates all output files in memory. It adds warnings and the user's next steps to result.
func renderFiles(p plan, result *Result) (fileSet, error) {
	r := &renderer{customizer{p}, result}
	files := fileSet{}
	render := map[Method]func(fileSet) error{
		Kustomize: kustomizeRenderer{r}.render,
		Operator:  operatorRenderer{r}.render,
		Halyard:   halyardRenderer{r}.render,
	}[r.installMethod]
	if err := cmp.Or(render(files), r.renderOptionalManifests(files)); err != nil {
		return nil, err
	}
	if r.bridge.config != nil {
		files[componentDir+"/files/"+bridgeConfigFile] = &outputFile{rawContent: r.bridge.config}
	}
	r.addSecrets(files)
	if err := r.addRootKustomization(files); err != nil {
		return nil, err
	}
	r.warnAboutDroppedVariables(files)
	r.addNextSteps()

	ignored := "# These files may contain secrets. Keep them out of version control.\n"
	for _, name := range files.names() {
		if files[name].isSensitive {
			ignored += "/" + name + "\n"
		}
	}
	files[".gitignore"] = &outputFile{rawContent: []byte(ignored)}
	return files, nil
}

func (r *renderer) renderOptionalManifests(files fileSet) error {
	for _, name := range []string{"uninstall.yml", "networkpolicy.yml", "monitoring"} {
		if err := r.addEmbeddedFiles(files, optionalDir+"/"+name, operator.Files, name); err != nil {
			return err
		}
	}
	for name, f := range files {
		if strings.HasPrefix(name, optionalDir+"/") {
			for _, document := range f.documents {
				setKey(nodeAt(rootNode(document), "metadata"), "namespace", scalarNode(r.namespace))
			}
		}
	}
	if r.agentAccess.coexistsWithArmory {
		sidecarPolicy := files[optionalDir+"/networkpolicy.yml"].root()
		ports := nodeAt(listItems(nodeAt(sidecarPolicy, "spec", "ingress"))[0], "ports")
		ports.Content = append(ports.Content, cloneNode(ports.Content[0]))
		setKey(ports.Content[len(ports.Content)-1], "port", numberNode(armoryCoexistencePort))
	}

	pod := podSpec(files[uninstallFile].root())
	container := listItems(nodeAt(pod, "containers"))[0]
	removeKeys(pod, "volumes")
	removeKeys(container, "volumeMounts")
	setVariables(container, r.uninstallVariables())
	// Keep the hash suffix in the Secret names, because the uninstall Job is applied without kustomize.
	r.mountDatabaseSecrets(pod, container, func(name string) string { return name })
	r.customizePodSpec(pod)
	return nil
}

// customizer applies a plan to the pods, Services and profiles of the embedded manifests.
type customizer struct{ plan }

func podSpec(object *yaml.Node) *yaml.Node { return nodeAt(object, "spec", "template", "spec") }

// envVar is an environment variable. An empty value removes the variable.
type envVar struct{ name, value string }

func (c *customizer) databaseVariables() []envVar {
	file := func(ref *secretKeyRef) string {
		if ref == nil {
			return ""
		}
		return path.Join(secretMountPath(c.base.secretNameWithoutHash(ref.secret)), ref.key)
	}
	d := c.database
	return []envVar{{dsnEnvVar, d.dsn}, {passwordFileEnvVar, file(d.passwordRef)}, {caFileEnvVar, file(d.caCertRef)},
		{tableNamespaceEnvVar, d.tableNamespace}}
}

func (c *customizer) bridgeVariables() []envVar {
	variables := append(c.databaseVariables(), envVar{fiatURLEnvVar, c.bridge.fiatURL},
		envVar{agentTLSNamesEnvVar, strings.Join(c.agentAccess.tlsNames, ",")}, envVar{advertiseAddressEnvVar,
			c.agentAccess.advertiseAddress},
		envVar{registryEnvVar, c.Registry}, envVar{pullSecretEnvVar, c.bridge.pullSecret},
		envVar{healthFailAfterEnvVar, c.bridge.healthFailAfter}, envVar{cacheModeEnvVar, c.cache.variable})
	if c.agentAccess.coexistsWithArmory {
		variables = append(variables, envVar{listenAddressEnvVar, ":" + strconv.Itoa(armoryCoexistencePort)})
	}
	if c.standalone {
		variables = append(variables,
			envVar{pluginTLSNamesEnvVar, "fairlead-bridge,fairlead-bridge." + c.namespace + ".svc"})
	}
	return variables
}

func setVariables(container *yaml.Node, variables []envVar) {
	for _, v := range variables {
		if v.value == "" {
			removeItems(container, "env", v.name)
			continue
		}
		item := withFlowStyle(mappingNode("name", v.name))
		setKey(item, "value", quotedScalar(v.value))
		putItem(container, "env", item)
	}
}

// databaseSecrets maps each Secret that the database connection uses to the keys that it needs from that Secret.
func (c *customizer) databaseSecrets() map[string][]string {
	secrets := map[string][]string{}
	for _, ref := range []*secretKeyRef{c.database.passwordRef, c.database.caCertRef} {
		if ref != nil {
			secrets[ref.secret] = append(secrets[ref.secret], ref.key)
		}
	}
	return secrets
}

// mountDatabaseSecrets mounts the database password and CA in a container. It mounts only those keys, because the
// user's Secret may also hold unrelated secrets.
func (c *customizer) mountDatabaseSecrets(pod, container *yaml.Node, reference func(secret string) string) {
	secrets := c.databaseSecrets()
	for i, secret := range slices.Sorted(maps.Keys(secrets)) {
		if secret == keySecretName && findItem(nodeAt(container, "volumeMounts"), keySecretName) != nil {
			continue
		}
		name := "fairlead-database"
		if i > 0 {
			name += fmt.Sprintf("-%d", i+1)
		}
		source, keys := mappingNode("secretName", reference(secret)), listNode()
		for _, key := range slices.Compact(secrets[secret]) {
			keys.Content = append(keys.Content, mappingNode("key", key, "path", key))
		}
		setKey(source, "items", keys)
		setKey(source, "defaultMode", &yaml.Node{Kind: yaml.ScalarNode, Value: "0440"})
		volume := mappingNode("name", name)
		setKey(volume, "secret", source)
		putItem(pod, "volumes", volume)

		mount := withFlowStyle(mappingNode("name", name, "mountPath",
			secretMountPath(c.base.secretNameWithoutHash(secret))))
		setKey(mount, "readOnly", &yaml.Node{Kind: yaml.ScalarNode, Value: "true"})
		putItem(container, "volumeMounts", mount)
	}
}

// customizePodSpec applies the plan to a pod specification, or to a patch for one.
func (c *customizer) customizePodSpec(pod *yaml.Node) {
	if bridge := findItem(nodeAt(pod, "containers"), bridgeContainerName); nodeAt(bridge, "image") != nil {
		setVariables(bridge, c.bridgeVariables())
		c.mountDatabaseSecrets(pod, bridge, c.base.secretNameWithoutHash)
		if c.agentAccess.coexistsWithArmory {
			setKey(findItem(nodeAt(bridge, "ports"), "grpc"), "containerPort", numberNode(armoryCoexistencePort))
		}
	}
	hasImage := func(container *yaml.Node) bool { return nodeAt(container, "image") != nil }
	containers := slices.Concat(listItems(nodeAt(pod, "initContainers")), listItems(nodeAt(pod, "containers")))
	if c.bridge.pullSecret != "" && slices.ContainsFunc(containers, hasImage) {
		putItem(pod, "imagePullSecrets", withFlowStyle(mappingNode("name", c.bridge.pullSecret)))
	}
	c.setUserAndGroupIDs(pod)
}

// setUserAndGroupIDs replaces the user and group IDs in every securityContext under n with Clouddriver's IDs. On
// OpenShift, which assigns the IDs itself, it removes them.
func (c *customizer) setUserAndGroupIDs(n *yaml.Node) {
	ids := map[string]*int64{"runAsUser": c.security.runAsUser, "runAsGroup": c.security.runAsGroup, "fsGroup": c.security.fsGroup}
	walkNodes(n, func(n *yaml.Node) {
		context := nodeAt(n, "securityContext")
		for field, id := range ids {
			if c.security.openShift {
				removeKeys(context, field)
			} else if id != nil && nodeAt(context, field) != nil {
				setKey(context, field, numberNode(*id))
			}
		}
		if c.security.openShift {
			// Remove the file mode 0440. Some security context constraints assign no fsGroup, and the container could
			// then not read the file.
			removeKeys(n, "defaultMode")
			if context != nil && len(context.Content) == 0 {
				removeKeys(n, "securityContext")
			}
		}
	})
}

// customizeResources applies the plan to the resources in a file.
func (c *customizer) customizeResources(f *outputFile) {
	for _, document := range f.documents {
		object := rootNode(document)
		if pod := podSpec(object); pod != nil {
			c.customizePodSpec(pod)
		}
		if scalarAt(object, "kind") == "Service" && findItem(nodeAt(object, "spec", "ports"), "grpc") != nil {
			c.editAgentService(object)
		}
		c.setNamespace(nodeAt(object, "metadata"))
	}
}

// omitsNamespace reports whether the resources in the base have no namespace, so that kubectl supplies it. The
// generated resources must then also omit the namespace, because kustomize resolves references only within one
// namespace.
func (t target) omitsNamespace() bool {
	return t.base.path != "" && t.installMethod != Halyard && t.base.namespace == ""
}

// setNamespace sets the namespace of one resource or generator. The kustomization's namespace field cannot be used
// instead, because it would also change the namespace of the user's resources.
func (c *customizer) setNamespace(n *yaml.Node) {
	if c.omitsNamespace() {
		removeKeys(n, "namespace")
	} else {
		setKey(n, "namespace", scalarNode(c.namespace))
	}
}

func (r *renderer) addSecrets(files fileSet) {
	component := files[componentDir+"/"+kustomizationFile].root()
	generate := func(name string, data map[string][]byte) *yaml.Node {
		generator, paths := mappingNode("name", name), listNode()
		r.setNamespace(generator)
		for _, key := range slices.Sorted(maps.Keys(data)) {
			path := secretsDir + "/" + name + "/" + key
			files[componentDir+"/"+path] = &outputFile{rawContent: data[key], isSensitive: true}
			paths.Content = append(paths.Content, scalarNode(path))
		}
		setKey(generator, "files", paths)
		setKey(ensureMapping(generator, "options"), "disableNameSuffixHash", &yaml.Node{Kind: yaml.ScalarNode, Value: "true"})
		putItem(component, "secretGenerator", generator)
		return generator
	}
	if r.encryptionKey.data != nil {
		generator := generate(keySecretName, r.encryptionKey.data)
		generator.HeadComment = "The encryption key. Do not change the type. Because the type of a Secret is immutable, " +
			"the API server\nrejects this Secret instead of replacing a different key.\n" +
			"To rotate the key, follow docs/security.md. Do not edit the key file here."
		setKey(generator, "type", scalarNode(r.encryptionKey.secretType))
		setKey(ensureMapping(generator, "options"), "annotations", mappingNode(
			"argocd.argoproj.io/sync-options", "Prune=false,Delete=false",
			"kustomize.toolkit.fluxcd.io/prune", "disabled"))
	}
	if len(r.database.generatedSecretData) > 0 {
		generate(databaseSecretName, r.database.generatedSecretData)
	}
}

func newKustomization(comment string) *outputFile {
	document := newDocument()
	document.Content[0] = mappingNode("apiVersion", "kustomize.config.k8s.io/v1beta1", "kind", "Kustomization")
	document.Content[0].Content[0].HeadComment = comment
	return &outputFile{documents: []*yaml.Node{document}}
}

// addRootKustomization adds the top-level kustomization, which includes the base and then Fairlead's component. This
// order applies Fairlead's changes last, so that the user's patches cannot undo them.
func (r *renderer) addRootKustomization(files fileSet) error {
	outer := newKustomization("Generated by fairlead install. This kustomization adds Fairlead after your own patches.\n" +
		"Apply it instead of the base, because applying the base alone removes the plugin.")
	switch {
	case r.installMethod == Halyard:
		outer = newKustomization("Generated by fairlead install. These are the resources that Halyard does not create.")
		setKey(outer.root(), "resources", listNode(componentDir))
		files[kustomizationFile] = outer
		return nil
	case r.base.path == "":
		return nil
	case r.base.spinnakerServiceYAML != nil:
		// Copy the SpinnakerService file, because kustomize does not load files from outside the kustomization's
		// directory.
		files[copiedBaseFile] = &outputFile{rawContent: r.base.spinnakerServiceYAML, isSensitive: true}
		setKey(outer.root(), "resources", listNode(copiedBaseFile))
		if r.base.isRewritten {
			r.warn("The output has a copy of %s that was converted for kustomize. Make later changes in %s.",
				r.BasePath, r.outputPath(copiedBaseFile))
		} else {
			r.warn("The output has a copy of %s. After you change that file, copy it to %s again.", r.BasePath,
				r.outputPath(copiedBaseFile))
		}
	default:
		setKey(outer.root(), "resources", listNode(r.relativeBasePath))
	}
	setKey(outer.root(), "components", listNode(componentDir))
	files[kustomizationFile] = outer
	return nil
}
