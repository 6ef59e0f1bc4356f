package join

import (
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"

	"github.com/fairlead/fairlead/internal/release"
	"github.com/fairlead/fairlead/internal/shell"
)

// Script is a self-contained POSIX shell script that installs the agent with one tool.
type Script struct{ Name, Note, Text string }

func (in *Installation) renderScripts() ([]Script, error) {
	n := in.defaultResourceNames()
	manifest, err := in.renderManifest(n)
	if err != nil {
		return nil, err
	}
	kustomize, err := in.kustomizeScript(n)
	if err != nil {
		return nil, err
	}
	values, err := in.Values.renderForHelm()
	if err != nil {
		return nil, err
	}
	return []Script{
		{Name: "Helm", Text: in.withOverwriteGuard(in.helmScript(n, values))},
		{Name: "kustomize", Note: "creates the directory fairlead-agent and applies it",
			Text: in.withOverwriteGuard(kustomize + in.deleteOtherBindingsCommand())},
		{Name: "kubectl", Text: in.withOverwriteGuard(in.createNamespaceCommand() +
			withStdin(scriptKubectl+" apply -f -", manifest) + in.deleteOtherBindingsCommand())},
	}, nil
}

// withOverwriteGuard wraps commands in a check that protects an existing agent. The commands do not run if the agent in
// the namespace serves any other account. They run in a subshell, so that "set -e" and "exit" do not close the terminal
// that the script is pasted into.
func (p *Plan) withOverwriteGuard(commands string) string {
	// The script prints each account name as the configuration spells it, without a trailing comment. The name can be
	// plain, double-quoted or single-quoted, and contains no comma.
	const printNames = `s/ +#[^"']*$//; s/ +$//; s/^ {0,4}(- [{]?)?name: ([^,]*).*/\2/p`
	spellings := []string{shell.Quote(p.Account), shell.Quote(strconv.Quote(p.Account)),
		shell.Quote("'" + strings.ReplaceAll(p.Account, "'", "''") + "'")}
	if strings.ContainsAny(p.Account[:1], `"'`) {
		spellings = spellings[1:] // Without further quotes, this would be the spelling of another name.
	}
	message := fmt.Sprintf("error: the agent in namespace %s serves other accounts; join %s in another namespace",
		p.Namespace, p.Account)
	return fmt.Sprintf(`(
set -e
%sconfig=$(%s -n %s get configmap fairlead-agent --ignore-not-found -o jsonpath='{.data.*}')
accounts=$(printf '%%s\n' "$config" | sed -nE %s)
case ${config:+"name: $accounts"} in
  '' | "name: "%s) ;;
  *) echo %s >&2; exit 1 ;;
esac
%s)
`, p.selectContextCommand(), scriptKubectl, p.Namespace, shell.Quote(printNames),
		strings.Join(spellings, ` | "name: "`), shell.Quote(message), commands)
}

// withStdin returns a shell command that reads text from a here-document. Unlike a command argument, the text is not
// visible to other users of the machine.
func withStdin(command, text string) string { return command + " <<'EOF'\n" + text + "EOF\n" }

// deleteOtherBindingsCommand returns commands that delete the bindings for other RBAC levels and namespaces, which an
// earlier installation may have created. Helm deletes them automatically.
func (p *Plan) deleteOtherBindingsCommand() string {
	command := scriptKubectl + " delete clusterrolebinding --ignore-not-found"
	for _, level := range valuesRBACLevels() {
		if level != p.RBACLevel || len(p.Values.RBAC.Namespaces) > 0 {
			command += " " + p.defaultRoleName(level)
		}
	}
	return command + "\n" + p.deleteOtherRolesCommand(scriptContext, p.defaultResourceNames()) + " >/dev/null\n"
}

func (in *Installation) helmScript(n resourceNames, values string) string {
	install := fmt.Sprintf("helm upgrade --install %s %s --version %s -n %s --kube-context %s",
		n.agentName, release.ChartReference(in.Registry), in.Release, in.Namespace, scriptContext)
	if IsLoopbackRegistry(in.Registry) {
		install += " --plain-http"
	}
	lines := []string{install, "--set image.repository=" + in.repository()}
	if in.ImagePullSecret != "" {
		lines = append(lines, "--set-string 'image.pullSecrets[0].name="+in.ImagePullSecret+"'")
	}
	// During a CA rotation, commas separate several pins. Helm would read each comma as the end of the value.
	pins := strings.ReplaceAll(in.CAPin, ",", `\,`)
	lines = append(lines, "--set bridge.address='"+in.BridgeAddress+"'", "--set bridge.caPin='"+pins+"'")
	if in.BehindTLSProxy {
		lines = append(lines, "--set bridge.proxied=true")
	}
	if in.RBACLevel != rbacDeploy {
		lines = append(lines, "--set rbac.level="+in.RBACLevel)
	}
	if in.OpenShift {
		lines = append(lines, "--set openshift=true")
	}
	if in.bindsToken() {
		// The chart knows that the token's Secret exists, and therefore does not allow the agent to create Secrets.
		lines = append(lines, "--set token.certificateSecret="+n.secretName())
	}
	lines = append(lines, "--set config.kubernetes.cacheFields=reduced")
	lines = append(lines, "--set token.secretName="+n.secretName(),
		// Helm reads a value that starts with a brace as a list.
		"--set-string "+shell.Quote("accounts[0].name="+strings.ReplaceAll(in.Account, "{", `\{`))+" --set 'accounts[0].serviceAccount=true'")
	command := strings.Join(lines, " \\\n  ")
	if settings := in.renderAccountSettings("    "); settings != "" {
		values += "accounts:\n  - " + strings.TrimLeft(settings, " ")
	}
	if values != "" {
		command = withStdin(command+" -f -", values)
	} else {
		command += "\n"
	}
	return in.createNamespaceCommand() +
		withStdin(scriptKubectl+" -n "+in.Namespace+" apply -f -", in.renderSecret(n)) + command
}

// IsLoopbackRegistry reports whether a registry is on this machine, where "make push" uses plain HTTP.
func IsLoopbackRegistry(registry string) bool {
	authority, _, _ := strings.Cut(registry, "/")
	host := (&url.URL{Host: authority}).Hostname()
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

func (in *Installation) kustomizeScript(n resourceNames) (string, error) {
	rbac, err := in.renderRBAC(n)
	if err != nil {
		return "", err
	}
	deployment, err := in.renderDeployment(n)
	if err != nil {
		return "", err
	}
	// A namespace for the whole kustomization would also move the Roles of rbac.namespaces.
	kustomization := fmt.Sprintf(`apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [rbac.yaml, deployment.yaml]
configMapGenerator:
  - {name: %[2]s, namespace: %[1]q, files: [fairlead-agent.yml], options: {disableNameSuffixHash: true}}
secretGenerator: [{name: %[3]s, namespace: %[1]q, files: [token]}]
`, in.Namespace, n.agentName, n.secretName())
	return in.createNamespaceCommand() + "mkdir -p fairlead-agent\ncd fairlead-agent\n" +
		withStdin("cat >fairlead-agent.yml", in.renderAgentConfig(n)) +
		withStdin("(umask 077 && cat >token)", in.Token+"\n") +
		withStdin("cat >rbac.yaml", rbac+in.renderKeyStorage(n)) +
		withStdin("cat >deployment.yaml", deployment) +
		withStdin("cat >kustomization.yaml", kustomization) +
		scriptKubectl + " apply -k .\n", nil
}
