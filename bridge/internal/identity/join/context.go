package join

import "github.com/fairlead/fairlead/internal/shell"

// The scripts never use the current context, because the CLI needs that to be Spinnaker's own cluster.
const (
	scriptContext = `"$AGENT_CONTEXT"`
	scriptKubectl = "kubectl --context " + scriptContext
)

// selectContextCommand returns commands that default a script's context to the account's name, and stop the script if
// there is no such context.
func (p *Plan) selectContextCommand() string {
	return "AGENT_CONTEXT=${AGENT_CONTEXT:-" + shell.Quote(p.Account) + "}\n" +
		"kubectl config get-contexts " + scriptContext + " >/dev/null ||\n" +
		"  { echo 'error: set AGENT_CONTEXT to the kubeconfig context of the target cluster' >&2; exit 1; }\n"
}
