package main

import (
	"io"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/fairlead/fairlead/bridge"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func versionCommand(o *options) *cobra.Command {
	var clientOnly bool
	version := &cobra.Command{
		Use:   "version",
		Short: "Show the versions of the CLI and the bridge",
		Long: `Show the versions of the CLI and the bridge. If the bridge's version is unavailable, the command
prints a warning and still succeeds.`,
		Example: `  fairlead version
  fairlead version --client -o json`,
		Args: arguments(0, 0),
		RunE: func(c *cobra.Command, _ []string) error { return o.showVersion(c, clientOnly) },
	}
	version.Flags().BoolVar(&clientOnly, "client", false, "show only the CLI version; requires no bridge or kubeconfig")
	return version
}

func (o *options) showVersion(c *cobra.Command, clientOnly bool) error {
	fields := map[string]any{"clientVersion": bridge.Version()}
	var status *adminv1.GetStatusResponse
	if !clientOnly {
		err := o.findBridge(c.Context())
		if err == nil {
			status, err = lookUp(c.Context(), o, api.GetStatus, &adminv1.GetStatusRequest{})
		}
		switch {
		case c.Context().Err() != nil:
			return c.Context().Err()
		case err != nil:
			warnf(c, "cannot get the bridge's version: %v", err)
		default:
			fields["bridgeVersion"] = status.GetVersion()
		}
	}
	document, err := structpb.NewStruct(fields)
	if err != nil {
		return err
	}
	return o.print(c.OutOrStdout(), document, func(w io.Writer) {
		row(w, "Client version:", bridge.Version())
		if status != nil {
			row(w, "Bridge version:", status.GetVersion())
		}
	})
}
