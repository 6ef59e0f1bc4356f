package install

import (
	"fmt"
	"path/filepath"

	"github.com/fairlead/fairlead/bridge/internal/maintenance/discovery"
	"github.com/fairlead/fairlead/internal/shell"
)

// outputPath returns the path of an output file, quoted for use in a shell command.
func (r *renderer) outputPath(name string) string {
	return shell.Quote(filepath.Join(r.OutputDir, filepath.FromSlash(name)))
}

// clusterFlags returns the flags that select the same cluster as this run, each with a leading space.
func (t target) clusterFlags(prefix string) (flags string) {
	if t.selection.KubeconfigPath != "" {
		flags += " --" + prefix + "kubeconfig " + shell.Quote(t.selection.KubeconfigPath)
	}
	if t.selection.Context != "" {
		flags += " --" + prefix + "context " + shell.Quote(t.selection.Context)
	}
	return flags
}

// kubectlCommand returns the "kubectl" command with the flags that select the cluster, and optionally the namespace.
func (t target) kubectlCommand(namespaced bool) string {
	if namespaced {
		return "kubectl" + t.clusterFlags("") + " -n " + t.namespace
	}
	return "kubectl" + t.clusterFlags("")
}

// cliPrefix returns the "fairlead" command with the flags that select the new bridges. It uses the --bridge- form of
// the flags, because "agent join" has its own --namespace flag.
func (t target) cliPrefix() string {
	if t.namespace != discovery.DefaultNamespace {
		return "fairlead" + t.clusterFlags("bridge-") + " --bridge-namespace " + t.namespace
	}
	return "fairlead" + t.clusterFlags("bridge-")
}

// addNextSteps adds the steps that the user must take to finish the installation.
func (r *renderer) addNextSteps() {
	add := r.addStep
	fairlead := r.cliPrefix()
	kubectl := r.kubectlCommand(r.omitsNamespace())
	apply := kubectl + " apply -k " + r.outputPath("")

	if !r.encryptionKey.alreadyExists {
		add("Back up the encryption key in your password manager, separately from database backups. It is in " +
			r.outputPath(componentDir+"/"+secretsDir+"/"+keySecretName+"/"+keySecretDataKey))
	}
	switch {
	case r.installMethod == Halyard:
		add("Create the resources that Halyard does not manage", apply)
	case r.base.path == "":
		add("Run this command again with --base and a new --output-dir, to get a directory that kubectl can apply. " +
			"Or list " + r.outputPath(componentDir) + " under components in a new kustomization that has yours under " +
			"resources, and apply that")
	default:
		add("Review and apply the changes, which restart Spinnaker's services. From now on, apply this directory "+
			"instead of "+shell.Quote(r.BasePath), kubectl+" diff -k "+r.outputPath(""), apply)
	}
	if r.standalone && !r.previousBridge.isStandalone() {
		add("Issue the plugin's certificate. Clouddriver's new pods wait for it",
			r.kubectlCommand(true)+" rollout status deployment/fairlead-bridge",
			fmt.Sprintf("%s plugin certificate --secret %s | %s apply -f -", fairlead, pluginCertSecret, r.kubectlCommand(true)))
	}
	switch {
	case r.installMethod != Halyard:
	case r.base.path == "":
		add("Run this command again with --base ~/.hal and a new --output-dir, to get merged copies of your files. Or "+
			"merge "+r.outputPath(halyardFragmentFile)+" into ~/.hal/config and the files in "+
			r.outputPath(halyardDir+"/default")+" into ~/.hal/default, without duplicate keys. Then deploy",
			"hal deploy apply")
	default:
		add("Replace Halyard's files with the merged copies, and deploy", "hal backup create",
			fmt.Sprintf("cp -R %s/. %s", r.outputPath(halyardDir), shell.Quote(r.BasePath)), "hal deploy apply")
	}
	if r.agentAccess.needsDNSRecord {
		add("Point "+r.agentAccess.host+" at the load balancer's external address", r.kubectlCommand(true)+" get service "+r.agentAccess.serviceName)
	}
	if r.previousBridge != nil {
		add("Check the bridges", fairlead+" status")
	} else {
		add("Check the bridges, and add a cluster", fairlead+" status",
			fairlead+" agent join --account NAME --read ROLE --write ROLE")
	}
}
