package operations

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// A step is one block of a case file:
//
//	== description
//	[as limited]
//	kubectl --namespace=NAMESPACE apply -o json -f -
//	standard input to the end of the block
//
// Each step runs on two sides, kubectl and Fairlead, which have separate namespaces. NAMESPACE is the side's namespace,
// and CAPITAL is that name capitalized, for use in kinds. TEXT(1000) is a text of 1000 characters. These descriptions
// are reserved:
//
//	given      runs real kubectl on both sides, and must succeed
//	then       runs real kubectl on both sides, and compares the current state
//	soon       like then, but retries until both sides agree; for changes by controllers
//	refusing   like given, but retries until the command fails
//	metrics    has no command; starts a metrics API
//	webhook    has no command; makes admission of ConfigMaps with the label hangs time out, after a short delay
//
// Reserved steps use the side's namespace automatically. Options in brackets precede the command:
//
//	[as ACCOUNT]      use this account instead of the one with all permissions
//	[masked FIELD…]   do not compare these fields
//	[unordered]       ignore the order of list items, because their names are random
//	[ours TEXT]       a deliberate difference: Fairlead's stderr contains TEXT, or is empty if TEXT is omitted
//	[instead TEXT]    succeeds where kubectl fails (see docs/reference/operations.md): exit code 0 and TEXT in stderr
//	[refused TEXT]    a command that Clouddriver never sends and Fairlead rejects, whatever kubectl does:
//	                  exit code 1 and TEXT in stderr
//
// The files in testdata/operations call Clouddriver for a built-in account and for an agent's account. ACCOUNT is the
// side's account, and the commands are:
//
//	POST OPERATION    one operation of POST /kubernetes/ops, followed by its YAML; account, provider and
//	                  application are added
//	GET PATH          a read
//
// They accept masked, unordered and these options:
//
//	[failed TEXT]     the task must fail with TEXT in its messages, or the read must return this status;
//	                  without this option, the command must succeed
//	[soon TEXT]       retry until both responses agree and contain TEXT; for reads from the cache
//	[warns TEXT]      the task log of the agent's account must have a warning with TEXT
//	[reworded]        kubectl 1.22 words the failure differently, so only the TEXT of failed is compared with it
//
// The files in testdata/imagekubectl have the same format, and run only if the built-in account has kubectl 1.22.
type step struct {
	file, name     string
	line           int
	account        string
	masked         []string
	unordered      bool
	wantStderr     *string
	wantWarning    string
	wantRejection  string
	wantFailure    *string
	wantEventually string
	isReworded     bool
	program        string // kubectl, POST or GET
	arguments      []string
	stdin          string
}

// isCase reports whether the step goes through Fairlead, as opposed to a reserved step.
func (s step) isCase() bool {
	return !slices.Contains([]string{"given", "then", "soon", "refusing", "metrics", "webhook"}, s.name)
}

func (s step) String() string { return fmt.Sprintf("%s:%d: %s", s.file, s.line, s.name) }

// readCases returns the steps of each file of a directory.
func readCases(t *testing.T, directory string) map[string][]step {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(directory, "*.txt"))
	must.NoError(t, err)
	files := map[string][]step{}
	for _, path := range paths {
		content, err := os.ReadFile(path)
		must.NoError(t, err)
		name := strings.TrimSuffix(filepath.Base(path), ".txt")
		if !regexp.MustCompile(`^[a-z]+$`).MatchString(name) {
			t.Fatalf("%s: only small letters, it becomes part of namespaces and kinds", path)
		}
		steps, err := parseCases(filepath.Base(path), string(content))
		must.NoError(t, err)
		files[name] = steps
	}
	return files
}

func parseCases(file, content string) ([]step, error) {
	var steps []step
	lines := strings.Split(strings.TrimRight(content, "\n"), "\n")
	for i := 0; i < len(lines); {
		name, isHeader := strings.CutPrefix(lines[i], "== ")
		if !isHeader {
			if lines[i] != "" && !strings.HasPrefix(lines[i], "#") {
				return nil, fmt.Errorf("%s:%d: want a comment, or a block's begin: %q", file, i+1, lines[i])
			}
			i++
			continue
		}
		end := i + 1
		for end < len(lines) && !strings.HasPrefix(lines[end], "== ") {
			end++
		}
		s := step{file: file, line: i + 1, name: name}
		if err := s.parse(lines[i+1 : end]); err != nil {
			return nil, fmt.Errorf("%s: %w", s, err)
		}
		steps = append(steps, s)
		i = end
	}
	return steps, nil
}

func (s *step) parse(lines []string) error {
	for len(lines) > 0 && strings.HasPrefix(lines[0], "[") {
		word, rest, _ := strings.Cut(strings.Trim(lines[0], "[]"), " ")
		switch word {
		case "as":
			s.account = rest
		case "masked":
			s.masked = strings.Fields(rest)
		case "unordered":
			s.unordered = true
		case "ours":
			s.wantStderr = &rest
		case "reworded":
			s.isReworded = true
		case "instead", "warns":
			s.wantWarning = rest
		case "refused":
			s.wantRejection = rest
		case "failed":
			s.wantFailure = &rest
		case "soon":
			s.wantEventually = rest
		default:
			return fmt.Errorf("unknown %q", lines[0])
		}
		lines = lines[1:]
	}
	if s.name == "metrics" || s.name == "webhook" {
		return nil
	}
	if len(lines) == 0 {
		return fmt.Errorf("no command")
	}
	var err error
	if s.arguments, err = splitWords(lines[0]); err != nil {
		return err
	}
	s.program, s.arguments = s.arguments[0], s.arguments[1:]
	if !slices.Contains([]string{"kubectl", "POST", "GET"}, s.program) || len(s.arguments) == 0 {
		return fmt.Errorf("no command: %q", lines[0])
	}
	lines = slices.DeleteFunc(lines[1:], func(line string) bool { return strings.HasPrefix(line, "#") })
	s.stdin = strings.TrimLeft(strings.TrimRight(strings.Join(lines, "\n"), "\n"), "\n")
	if s.stdin != "" {
		s.stdin += "\n"
	}
	return nil
}

// splitWords splits a command line at spaces outside single quotes.
func splitWords(line string) ([]string, error) {
	var all []string
	for i, part := range strings.Split(line, "'") {
		if i%2 == 0 {
			for j, word := range strings.Split(part, " ") {
				if j == 0 && i > 0 && len(all) > 0 {
					all[len(all)-1] += word
				} else {
					all = append(all, word)
				}
			}
			continue
		}
		all[len(all)-1] += part
	}
	if strings.Count(line, "'")%2 != 0 {
		return nil, fmt.Errorf("a quote is not closed")
	}
	return slices.DeleteFunc(all, func(word string) bool { return word == "" }), nil
}

var longText = regexp.MustCompile(`TEXT\((\d+)\)`)

// forSide returns the arguments and standard input for one side's namespace.
func (s step) forSide(namespace string) (arguments []string, stdin string) {
	fill := func(text string) string {
		text = strings.ReplaceAll(text, "NAMESPACE", namespace)
		text = strings.ReplaceAll(text, "CAPITAL", capitalize(namespace))
		return longText.ReplaceAllStringFunc(text, func(found string) string {
			n, _ := strconv.Atoi(longText.FindStringSubmatch(found)[1])
			return strings.Repeat("long text ", n/10+1)[:n]
		})
	}
	for _, a := range s.arguments {
		arguments = append(arguments, fill(a))
	}
	return arguments, fill(s.stdin)
}
