// Package keycmd implements "fairlead key", which manages the encryption key.
package keycmd

import (
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// NewCommand returns the "key" command.
func NewCommand(o *cmdutil.Options) *cobra.Command {
	var keyFile string
	rotate := &cobra.Command{
		Use:   "rotate",
		Short: "Re-encrypt stored secrets with the newest key in the key file",
		Args:  cmdutil.RangeArgs(0, 0),
		Long: `Re-encrypt all stored secrets with the newest key in the bridges' key file. You can safely run the
command more than once. With --key-file, the command fails until every running bridge has the newest
key in that file. The keys never leave this machine.

To rotate the encryption key:

  1. Run "fairlead-bridge key add FILE" and distribute the file to every bridge.
  2. Run "fairlead key rotate --key-file FILE".
  3. Run "fairlead-bridge key drop FILE" to remove the old key.

In Kubernetes, follow docs/guides/security.md#rotate-the-encryption-key, so that no older manifest
restores the old key.`,
		Example: `  # Re-encrypt with the newest key in bridge.key
  fairlead key rotate --key-file bridge.key`,
		RunE: func(c *cobra.Command, _ []string) (err error) {
			var wantID string
			if c.Flags().Changed("key-file") {
				if wantID, err = NewestKeyID(keyFile); err != nil {
					return err
				}
			}
			return rotateKey(o, c, wantID)
		},
	}
	rotate.Flags().StringVar(&keyFile, "key-file", "", "fail unless the bridges use the newest key in this file")
	key := &cobra.Command{Use: "key", Short: "Manage the encryption key for stored secrets"}
	key.AddCommand(rotate)
	return key
}

func NewestKeyID(file string) (string, error) {
	if _, err := os.Stat(file); err != nil {
		return "", cmdutil.UsageErrorf("--key-file: %v; specify the file that you added the new key to", err)
	}
	key, err := identity.ReadKeyring(file)
	if err != nil {
		return "", cmdutil.UsageErrorf("--key-file: %v", err)
	}
	ids := key.KeyIDs()
	return ids[len(ids)-1], nil
}

// rotateKey re-encrypts the stored secrets with the bridge's newest key. If wantID is set, rotateKey fails unless the
// newest key has that ID.
func rotateKey(o *cmdutil.Options, c *cobra.Command, wantID string) error {
	checkID := func(id string) error {
		if wantID == "" || id == wantID {
			return nil
		}
		return fmt.Errorf("the bridge's newest key is %s, not key %s from --key-file; do not drop any key. Update the "+
			"key file on every bridge and try again; a Secret volume can take two minutes to update", id, wantID)
	}
	status, err := cmdutil.Call(o, c, cmdutil.AdminClient.GetStatus, &adminv1.GetStatusRequest{})
	if err != nil {
		return err
	}
	if err := checkID(status.GetSealingKey()); err != nil {
		return err
	}
	result, err := cmdutil.Call(o, c, cmdutil.AdminClient.RotateKey, &adminv1.RotateKeyRequest{})
	if err != nil {
		return err
	}
	// Check the key ID again, because a different bridge may have handled the RotateKey request.
	id := result.GetKeyId()
	if err := checkID(id); err != nil {
		return err
	}
	onlyKey := id == status.GetSealingKey() && len(status.GetFormerKeys()) == 0
	return o.Print(c.OutOrStdout(), result, func(w io.Writer) {
		if onlyKey && result.GetSealed() == 0 {
			fmt.Fprintf(w, "Nothing was rotated: the bridge has only key %s. Do not drop any key.\n"+
				"If you added a key, run this command again with --key-file.\n", id)
			return
		}
		fmt.Fprintf(w, "All secrets are now encrypted with key %s (%d re-encrypted).\n", id, result.GetSealed())
	})
}
