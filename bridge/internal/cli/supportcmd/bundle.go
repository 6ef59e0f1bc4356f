// Package supportcmd implements "fairlead support-bundle", which writes diagnostic data to an archive that contains no
// secrets.
package supportcmd

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge"
	"github.com/fairlead/fairlead/bridge/internal/admin/support"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/logs"
)

// stdoutFileName is the file name that selects standard output.
const stdoutFileName = "-"

// NewCommand returns the "support-bundle" command.
func NewCommand(o *cmdutil.Options) *cobra.Command {
	file := ""
	c := &cobra.Command{
		Use:   "support-bundle",
		Short: "Create a diagnostic archive with secrets redacted",
		Args:  cmdutil.RangeArgs(0, 0),
		Long: `Create a .tar.gz archive with a bridge's configuration, recent logs, metrics, goroutine dump,
accounts, agents, recent operations, audit entries, and "fairlead doctor" results. This command
requires the operator role.

Known secrets and values that look like secrets are redacted. The names of accounts, namespaces,
resources, and users are not redacted.`,
		Example: `  # Write the bundle to the current directory
  fairlead support-bundle

  # Write the bundle to standard output
  fairlead support-bundle -f - >bundle.tgz`,
		RunE: func(c *cobra.Command, _ []string) error {
			if file == "" {
				file = "fairlead-support-" + time.Now().UTC().Format("20060102-150405") + ".tar.gz"
			}
			out, statusOut, name := c.OutOrStdout(), c.OutOrStdout(), file
			if file == stdoutFileName {
				if o.IsTerminal(out) {
					return cmdutil.UsageErrorf("cannot write the archive to a terminal; redirect it: fairlead support-bundle -f - >bundle.tgz")
				}
				statusOut, name = c.ErrOrStderr(), "The bundle"
			}
			files, err := collectFiles(o, c)
			if err != nil {
				return err
			}
			if file == stdoutFileName {
				err = writeArchive(out, files)
			} else {
				err = writeBundle(file, files)
			}
			if err != nil {
				return err
			}
			_, err = fmt.Fprintf(statusOut, "%s contains %d files. Review the contents before you share it.\n", name,
				len(files))
			return err
		},
	}
	c.Flags().StringVarP(&file, "file", "f", "",
		"output file, or - for standard output (default fairlead-support-TIME.tar.gz)")
	return c
}

// collectFiles fetches the files of the bundle. It fails only if the GetSupport request fails. If any other request
// fails, the file for that request contains the error message.
func collectFiles(o *cmdutil.Options, c *cobra.Command) ([]*adminv1.SupportFile, error) {
	client, err := o.Client()
	if err != nil {
		return nil, err
	}
	response, err := client.GetSupport(c.Context(), &adminv1.GetSupportRequest{})
	if err != nil {
		return nil, err
	}
	files := response.GetFiles()
	redactor := support.NewRedactor()
	add := func(name string, m proto.Message, err error) {
		content := []byte{}
		if err == nil {
			content, err = protojson.MarshalOptions{Multiline: true}.Marshal(m)
			content = logs.JSON(content)
		}
		if err != nil {
			content = fmt.Appendf(nil, "could not be collected: %v\n", err)
		}
		files = append(files, &adminv1.SupportFile{Name: name, Content: redactor.Redact(content)})
	}
	status, err := client.GetStatus(c.Context(), &adminv1.GetStatusRequest{})
	add("status.json", status, err)
	accounts, err := client.ListAccounts(c.Context(), &adminv1.ListAccountsRequest{})
	add("accounts.json", accounts, err)
	agents, err := client.ListAgents(c.Context(), &adminv1.ListAgentsRequest{})
	add("agents.json", agents, err)
	modes, err := client.ListOperationsModes(c.Context(), &adminv1.ListOperationsModesRequest{})
	add("operation-modes.json", modes, err)
	findings, err := client.Diagnose(c.Context(), &adminv1.DiagnoseRequest{})
	add("doctor.json", findings, err)
	return append(files,
		&adminv1.SupportFile{Name: "command.txt", Content: fmt.Appendf(nil, "fairlead %s\n", bridge.Version())}), nil
}

// writeBundle writes the archive to a new file with mode 0600. It never overwrites a file.
func writeBundle(name string, files []*adminv1.SupportFile) (err error) {
	out, err := os.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return cmdutil.UsageErrorf("--file: %v; use \"-f - >FILE\" to write through your shell instead", err)
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	return writeArchive(out, files)
}

// writeArchive writes the files as a .tar.gz archive.
func writeArchive(out io.Writer, files []*adminv1.SupportFile) error {
	compressed := gzip.NewWriter(out)
	archive := tar.NewWriter(compressed)
	now := time.Now()
	for _, f := range files {
		header := &tar.Header{
			Name:    "fairlead-support/" + f.GetName(),
			Mode:    0o600,
			Size:    int64(len(f.GetContent())),
			ModTime: now,
		}
		if err := archive.WriteHeader(header); err != nil {
			return err
		}
		if _, err := archive.Write(f.GetContent()); err != nil {
			return err
		}
	}
	return errors.Join(archive.Close(), compressed.Close())
}
