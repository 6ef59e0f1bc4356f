package render

import (
	"fmt"
	"path/filepath"

	"github.com/fairlead/fairlead/bridge/internal/install/detect"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/internal/shell"
)

// outputPath returns the path of an output file, quoted for use in a shell command.
func (r *renderer) outputPath(name string) string {
	return shell.Quote(filepath.Join(r.OutputDir, filepath.FromSlash(name)))
}

// LaterApplyRule returns the sentence that tells users of kustomize or an operator which directory is current.
func LaterApplyRule(p detect.Plan) string {
	return fmt.Sprintf("From now on, apply %s instead of %s or an earlier output", shell.Quote(p.OutputDir),
		shell.Quote(p.BasePath))
}

// addNextSteps adds the steps that the user must take to finish the installation.
func (r *renderer) addNextSteps() {
	add := r.AddStep
	fairlead := r.CLIPrefix()
	kubectl := r.KubectlCommand(r.OmitsNamespace())
	apply := kubectl + " apply -k " + r.outputPath("")

	if !r.EncryptionKey.AlreadyExists {
		add("Back up the encryption key in your password manager, separately from database backups. It is in " +
			r.outputPath(componentDir+"/"+secretsDir+"/"+detect.KeySecretName+"/"+detect.KeySecretDataKey))
	}
	firstAutomatic := len(r.Steps)
	switch {
	case r.InstallMethod == spinnaker.Halyard:
		add("Create the resources that Halyard does not manage", apply)
	case r.Base.Path == "":
		add("Run this command again with --base and a new --output-dir, to get a directory that kubectl can apply. " +
			"Or list " + r.outputPath(componentDir) + " under components in a new kustomization that has yours under " +
			"resources, and apply that")
	default:
		add("Review and apply the changes, which restart Spinnaker's services. "+LaterApplyRule(r.Plan),
			kubectl+" diff -k "+r.outputPath(""), apply)
	}
	if r.Standalone && !r.PreviousBridge.IsStandalone() {
		add("Issue the plugin's certificate. Clouddriver's new pods wait for it",
			r.KubectlCommand(true)+" rollout status deployment/fairlead-bridge",
			fmt.Sprintf("%s plugin certificate --secret %s | %s apply -f -", fairlead, PluginCertSecret, r.KubectlCommand(true)))
	}
	switch {
	case r.InstallMethod != spinnaker.Halyard:
	case r.Base.Path == "":
		add("Run this command again with --base ~/.hal and a new --output-dir, to get merged copies of your files. Or "+
			"merge "+r.outputPath(HalyardFragmentFile)+" into ~/.hal/config and the files in "+
			r.outputPath(HalyardDir+"/default")+" into ~/.hal/default, without duplicate keys. Then deploy",
			"hal deploy apply")
	default:
		add("Replace Halyard's files with the merged copies, and deploy", "hal backup create",
			fmt.Sprintf("cp -R %s/. %s", r.outputPath(HalyardDir), shell.Quote(r.BasePath)), "hal deploy apply")
	}
	for i := firstAutomatic; i < len(r.Steps); i++ {
		r.Steps[i].IsAutomatic = true
	}
	if r.AgentAccess.NeedsDNSRecord {
		add("Point "+r.AgentAccess.Host+" at the load balancer's external address", r.KubectlCommand(true)+" get service "+r.AgentAccess.ServiceName)
	}
	add("Check the bridges", fairlead+" status")
	if r.PreviousBridge == nil {
		add("Move an account to an agent (docs/guides/move-accounts.md). For a new cluster, omit the last command",
			fairlead+" agent join --account NAME --enroll-within 1h --export | kubectl --context CONTEXT apply -f -",
			fairlead+" adopt --accounts NAME")
	}
}
