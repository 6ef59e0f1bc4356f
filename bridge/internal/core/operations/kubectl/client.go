package kubectl

import (
	"slices"
	"strings"
)

// DescribeVerb is the verb that the CLI implements with "get". Parse rejects it.
const DescribeVerb = "describe"

// ClientCommand is a user's command line, split into what the CLI does and what the bridge does.
type ClientCommand struct {
	Verb string
	// Arguments is the command line for the bridge, which prints only JSON and reads only standard input.
	Arguments []string
	// PrintsResources is true if the verb has an output format.
	PrintsResources bool
	// SendsManifests is true if the bridge needs the content of the files. Otherwise, they only name resources.
	SendsManifests bool
	// Positional has the verb and the other arguments that are not flags.
	Positional   []string
	OutputFormat string
	Filenames    []string
	IsRecursive  bool
}

// SplitClientFlags separates the output format and the files from a command line. It keeps the order of the flags,
// which --record stores. Parse validates the result.
func SplitClientFlags(arguments []string) ClientCommand {
	c := ClientCommand{Arguments: arguments}
	if i := findVerb(arguments); i >= 0 {
		c.Verb = arguments[i]
	}
	c.SendsManifests = slices.Contains([]string{"apply", "create", "replace"}, c.Verb)
	if c.PrintsResources = c.SendsManifests || c.Verb == "get"; !c.PrintsResources && c.Verb != "delete" {
		return c
	}
	all := newFlags("")
	all.addAllFlags()
	for c.Arguments = nil; len(arguments) > 0; {
		flag := arguments[:1]
		if all.takesNextArgument(flag[0]) && len(arguments) > 1 {
			flag = arguments[:2]
		}
		arguments = arguments[len(flag):]
		format, files := flagValue(flag, "-o", "--output="), flagValue(flag, "-f", "--filename=")
		switch {
		case !strings.HasPrefix(flag[0], "-"):
			c.Positional = append(c.Positional, flag[0])
		case c.PrintsResources && format != "":
			c.OutputFormat, flag = format, []string{"-o", "json"}
		case files != "":
			if flag = nil; c.SendsManifests && c.Filenames == nil {
				flag = []string{"-f", "-"}
			}
			c.Filenames = append(c.Filenames, strings.Split(files, ",")...)
		case flag[0] == "-R" || flag[0] == "--recursive":
			c.IsRecursive, flag = true, nil
		}
		c.Arguments = append(c.Arguments, flag...)
	}
	if c.PrintsResources && c.OutputFormat == "" {
		c.Arguments = append([]string{"-o", "json"}, c.Arguments...)
	}
	return c
}

// ValidateVerb returns an error unless the CLI or the bridge implements the command's verb.
func (c ClientCommand) ValidateVerb() error {
	supported := append(supportedVerbs(), DescribeVerb)
	if slices.Contains(supported, c.Verb) {
		return nil
	}
	return verbError(c.Verb, supported)
}

// ValidateAsDescribe validates the "get" command that implements a "describe", so that errors name the verb and the
// flags that the user has. The command must have no OutputFormat.
func (c ClientCommand) ValidateAsDescribe() error {
	arguments := c.Arguments[2:] // SplitClientFlags has prepended "-o json".
	verbIndex := findVerb(arguments)
	f := newFlags(DescribeVerb)
	f.addReadFlags()
	positional, err := f.parse(slices.Concat(arguments[:verbIndex], arguments[verbIndex+1:]))
	if err != nil {
		return err
	}
	if len(c.Filenames) > 0 {
		positional = append(positional, "kind/name") // The files name the resources.
	}
	_, err = f.parseReadTarget(positional)
	return err
}

// flagValue returns the value in one or two arguments, or "" if they are not a flag with one of the prefixes.
func flagValue(flag []string, prefixes ...string) string {
	for _, prefix := range prefixes {
		if value, found := strings.CutPrefix(strings.Join(flag, "="), prefix); found {
			return strings.TrimPrefix(value, "=")
		}
	}
	return ""
}
