// Package receiptcmd implements "fairlead receipt", which exports and verifies signed receipts.
package receiptcmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/fairlead/fairlead/bridge/internal/admin/receipt"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/internal/textfile"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// NewCommand returns the "receipt" command.
func NewCommand(o *cmdutil.Options) *cobra.Command {
	since := 24 * time.Hour
	request := &adminv1.ListReceiptsRequest{}
	export := &cobra.Command{
		Use:   "export",
		Short: "Export receipts as JSON lines, oldest first",
		Example: `  # Export the receipts of the last 7 days
  fairlead receipt export --since 7d >receipts.jsonl

  # Export the receipts of one pipeline execution
  fairlead receipt export --execution 01JD4Y8Q2M7V5T0B3N6K9W1XZC`,
		Args: cmdutil.RangeArgs(0, 0),
		RunE: func(c *cobra.Command, _ []string) error {
			if since <= 0 {
				return cmdutil.UsageErrorf("--since must be a positive duration such as 24h or 30d, got %s", since)
			}
			// Search the whole history for an execution, because the default period could omit some of its receipts.
			if request.GetExecution() == "" || c.Flags().Changed("since") {
				request.SinceSeconds = uint64(max(since/time.Second, 1))
			}
			return exportReceipts(o, c, request)
		},
	}
	export.Flags().DurationVar(&since, "since", since,
		"how far back to export (limited by the bridge setting operations.retention)")
	export.Flags().StringVar(&request.Execution, "execution", "",
		"filter by pipeline execution ID, as shown in Deck; searches the whole history unless --since is set")
	export.Flags().StringVar(&request.Application, "application", "",
		"filter by Spinnaker application, or by resources that are named after it")
	export.Flags().StringVar(&request.Group, "group", "", "filter by the group through which accounts were changed")
	var keyFile string
	verify := &cobra.Command{
		Use:   "verify FILE",
		Short: "Verify the signatures of exported receipts",
		Long: `Verify the signature of each receipt in FILE. Pass - as FILE to read standard input. By default, the
public key is fetched from the bridge. To verify offline, pass --key.

Verification detects modified receipts, but not receipts that were removed from the file.`,
		Example: `  # Verify receipts with the bridge's public key
  fairlead receipt verify receipts.jsonl

  # Verify receipts offline
  fairlead receipt verify receipts.jsonl --key receipts.pem`,
		Args: cmdutil.RangeArgs(1, 1),
		RunE: func(c *cobra.Command, args []string) error { return verifyReceipts(o, c, args[0], keyFile) },
	}
	verify.Flags().StringVar(&keyFile, "key", "", "public key file, as printed by \"fairlead receipt key\"")
	key := &cobra.Command{
		Use:   "key",
		Short: "Print the PEM-encoded public key for verifying receipts",
		Example: `  # Save the key for offline verification
  fairlead receipt key >receipts.pem`,
		Args: cmdutil.RangeArgs(0, 0),
		RunE: func(c *cobra.Command, _ []string) error {
			text, err := loadPublicKey(o, c, "")
			if err == nil {
				_, err = io.WriteString(c.OutOrStdout(), text)
			}
			return err
		},
	}
	receipts := &cobra.Command{
		Use:     "receipt",
		Aliases: []string{"receipts"},
		Short:   "Export and verify receipts (signed audit records of cluster changes)",
	}
	receipts.AddCommand(export, verify, key)
	return receipts
}

func exportReceipts(o *cmdutil.Options, c *cobra.Command, request *adminv1.ListReceiptsRequest) error {
	client, err := o.Client()
	if err != nil {
		return err
	}
	for {
		response, err := client.ListReceipts(c.Context(), request)
		if err != nil {
			return err
		}
		hasFilter := request.GetExecution()+request.GetApplication()+request.GetGroup() != ""
		if hasFilter && !response.GetFiltered() {
			return errors.New("this bridge cannot filter receipts; upgrade the bridge, or omit --execution, " +
				"--application and --group")
		}
		for _, line := range response.GetReceipts() {
			if _, err := fmt.Fprintln(c.OutOrStdout(), line); err != nil {
				return err
			}
		}
		if request.After = response.GetNext(); request.GetAfter() == "" {
			return nil
		}
	}
}

// loadPublicKey returns the PEM public key from file, or from the bridge if file is empty.
func loadPublicKey(o *cmdutil.Options, c *cobra.Command, file string) (string, error) {
	if file != "" {
		text, err := textfile.ReadFile(file)
		if err != nil {
			err = cmdutil.UsageErrorf("--key: %v", err)
		}
		return string(text), err
	}
	response, err := cmdutil.Call(o, c, cmdutil.AdminClient.GetReceiptKey, &adminv1.GetReceiptKeyRequest{})
	return response.GetPublicKey(), err
}

func verifyReceipts(o *cmdutil.Options, c *cobra.Command, file, keyFile string) error {
	text, err := readReceipts(c, file)
	if err != nil {
		return err
	}
	pem, err := loadPublicKey(o, c, keyFile)
	if err != nil {
		return err
	}
	key, err := receipt.ParsePublicKey(pem)
	if err != nil {
		return cmdutil.UsageErrorf("invalid public key from %s: %v", cmp.Or(keyFile, "the bridge"), err)
	}
	valid, invalid := 0, []any{}
	for i, line := range strings.Split(text, "\n") {
		if strings.TrimSpace(line) == "" {
			continue
		}
		if err := receipt.Verify(line, key); err != nil {
			invalid = append(invalid, map[string]any{"line": i + 1, "reason": err.Error()})
			continue
		}
		valid++
	}
	if valid+len(invalid) == 0 {
		return fmt.Errorf("%s contains no receipts", file)
	}
	result, err := structpb.NewStruct(map[string]any{"whole": valid, "broken": invalid})
	if err != nil {
		return err
	}
	if err := o.Print(c.OutOrStdout(), result, func(w io.Writer) {
		for _, b := range result.GetFields()["broken"].GetListValue().GetValues() {
			f := b.GetStructValue().GetFields()
			fmt.Fprintf(w, "line %.0f: %s\n", f["line"].GetNumberValue(), f["reason"].GetStringValue())
		}
		fmt.Fprintf(w, "%d of %d signatures are valid (key %s).\n", valid, valid+len(invalid), receipt.KeyID(key))
	}); err != nil {
		return err
	}
	if len(invalid) > 0 {
		return cmdutil.SilentExitError(cmdutil.ExitFailed)
	}
	return nil
}

// readReceipts reads and decodes a text file, or standard input for "-".
func readReceipts(c *cobra.Command, file string) (string, error) {
	var content []byte
	var err error
	if file == "-" {
		if content, err = io.ReadAll(c.InOrStdin()); err == nil {
			content, err = textfile.DecodeFile("standard input", content)
		}
	} else if content, err = os.ReadFile(file); err == nil { // An export can exceed the limit of textfile.ReadFile.
		content, err = textfile.DecodeFile(file, content)
	}
	if err != nil {
		return "", cmdutil.UsageErrorf("cannot read receipts: %v", err)
	}
	return string(content), nil
}
