// Command kubectl is kubectl built from the k8s.io/kubectl version in this module's go.mod. The built-in provider and
// differential tests therefore run the same code that the agent's operations use.
package main

import (
	_ "github.com/fairlead/fairlead/testenv/kubectl/brisk" // before kubectl's own
	"k8s.io/component-base/cli"
	"k8s.io/kubectl/pkg/cmd"
	"k8s.io/kubectl/pkg/cmd/util"
)

func main() {
	if err := cli.RunNoErrOutput(cmd.NewDefaultKubectlCommand()); err != nil {
		util.CheckErr(err)
	}
}
