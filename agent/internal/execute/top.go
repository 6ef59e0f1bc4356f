package execute

import (
	"k8s.io/kubectl/pkg/cmd/top"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// top prints kubectl's table of pod resource usage from the metrics API.
func (r *execution) top(op *linkv1.Top) error {
	c := r.newCommand("pod", op.GetNamespace())
	flags := top.NewTopPodFlags(c.streams)
	flags.PrintContainers = op.GetContainers()
	flags.LabelSelector = op.GetLabelSelector()
	var pods []string
	if op.GetPod() != "" {
		pods = []string{op.GetPod()}
	}
	o, err := flags.ToOptions(c.factory, pods)
	if err != nil {
		return err
	}
	if err := o.Validate(); err != nil {
		return err
	}
	return c.collectStderr(o.RunTopPod())
}
