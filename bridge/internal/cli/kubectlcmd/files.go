package kubectlcmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/cli/manifestfile"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/kubectl"
	"github.com/fairlead/fairlead/internal/safeyaml"
	"github.com/fairlead/fairlead/internal/textfile"
)

// maxStdinBytes is the maximum size of the standard input that the bridge accepts.
const maxStdinBytes = 16 << 20

// readManifests reads standard input only if the command requests it, so that an open pipe cannot block other
// commands. Standard input alone is only measured, so that its other errors are kubectl's.
func readManifests(stdin io.Reader, command kubectl.ClientCommand) ([]byte, error) {
	if !command.SendsManifests {
		return nil, nil
	}
	if !slices.Equal(command.Filenames, []string{"-"}) {
		return readFiles(stdin, command)
	}
	if file, isFile := stdin.(*os.File); isFile {
		if info, err := file.Stat(); err == nil && info.Mode()&os.ModeCharDevice != 0 {
			return nil, errors.New("cannot read standard input from a terminal; redirect a file or use a pipe")
		}
	}
	content, err := io.ReadAll(io.LimitReader(stdin, maxStdinBytes+1))
	if err == nil && len(content) > maxStdinBytes {
		err = fmt.Errorf("standard input exceeds the limit of %d bytes", maxStdinBytes)
	}
	if err != nil {
		return nil, err
	}
	content, err = textfile.DecodeFile("standard input", content)
	if err != nil {
		return nil, err
	}
	if err := safeyaml.CheckManifests(content); err != nil {
		return nil, fmt.Errorf("standard input: %w", err)
	}
	return content, nil
}

// mayBePartial reports whether kubectl has rejected one of several manifests. It then prints none of the others.
func mayBePartial(content []byte, stderr string) bool {
	manifests, err := kube.DecodeManifests(content)
	return err == nil && len(manifests) > 1 &&
		(strings.Contains(stderr, `"STDIN"`) || strings.Contains(stderr, `" is invalid`))
}

// readFiles rejects the arguments that a shell pattern such as "-f *.yaml" adds.
func readFiles(stdin io.Reader, command kubectl.ClientCommand) ([]byte, error) {
	if len(command.Positional) > 1 {
		return nil, fmt.Errorf("unexpected argument %q; put -f before each file", command.Positional[1])
	}
	return manifestfile.Read(command.Filenames, command.IsRecursive, stdin)
}

// expandCommand returns the command lines to run. The bridge gets or deletes one resource at a time, so there is a line
// for each resource in the files. All of them are validated before the first one runs.
func expandCommand(stdin io.Reader, command kubectl.ClientCommand) (lines [][]string, err error) {
	if command.SendsManifests || len(command.Filenames) == 0 {
		return [][]string{command.Arguments}, nil
	}
	content, err := readFiles(stdin, command)
	if err != nil {
		return nil, err
	}
	if _, _, err := kubectl.Parse(slices.Concat(command.Arguments, []string{"--", "kind/name"}), nil); err != nil {
		return nil, err // An invalid flag is not the fault of a manifest.
	}
	manifests, err := kube.DecodeManifests(content)
	if err != nil {
		return nil, err
	}
	for i, manifest := range manifests {
		line, err := argumentsFor(command.Arguments, manifest)
		if err != nil {
			return nil, fmt.Errorf("%s: manifest %d: %w", command.Verb, i+1, err)
		}
		lines = append(lines, line)
	}
	if command.Verb == "delete" { // Deleting a Namespace or a CRD also deletes the resources that follow it.
		slices.Reverse(lines)
	}
	return lines, nil
}

// argumentsFor adds the name and the namespace of a manifest to a get or a delete.
func argumentsFor(arguments []string, manifest kube.Object) ([]string, error) {
	ref := manifest.Ref()
	if manifest.StringField("apiVersion") == "" || manifest.StringField("kind") == "" || ref.Name == "" {
		return nil, errors.New("apiVersion, kind and metadata.name are required")
	}
	target := []string{"--", ref.Kind + "/" + ref.Name}
	op, _, err := kubectl.Parse(slices.Concat(arguments, target), nil)
	switch namespace := cmp.Or(op.GetGet().GetNamespace(), op.GetDelete().GetNamespace()); {
	case err != nil:
		return nil, err
	case ref.Namespace == "":
		return slices.Concat(arguments, target), nil
	case namespace != "" && namespace != ref.Namespace:
		return nil, fmt.Errorf("metadata.namespace is %q, but --namespace is %q; omit --namespace", ref.Namespace,
			namespace)
	}
	return slices.Concat(arguments, []string{"--namespace=" + ref.Namespace}, target), nil
}
