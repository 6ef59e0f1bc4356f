package join

import (
	"fmt"

	"github.com/fairlead/fairlead/internal/shell"
)

// The scripts never use the current context, because the CLI needs that to be Spinnaker's own cluster.
const (
	scriptContext = `"$AGENT_CONTEXT"`
	scriptKubectl = "kubectl --context " + scriptContext
)

// selectContextCommand returns commands that default a script's context to the only one, or else to the account's name.
// They stop the script if there is no such context. In a pod without a kubeconfig, the only context has an empty name.
func (p *Plan) selectContextCommand() string {
	return fmt.Sprintf(`contexts=$(kubectl config get-contexts -o name)
if [ -z "${AGENT_CONTEXT:-}" ] && [ "$(echo "$contexts" | wc -l)" -eq 1 ]; then
  AGENT_CONTEXT=$contexts
else
  AGENT_CONTEXT=${AGENT_CONTEXT:-%s}
  kubectl config get-contexts "$AGENT_CONTEXT" >/dev/null ||
    { echo 'error: set AGENT_CONTEXT to the kubeconfig context of the target cluster' >&2; exit 1; }
fi
`, shell.Quote(p.Account))
}
