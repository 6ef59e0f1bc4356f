package inspect

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

const (
	// requestTimeout limits a command for one resource, and batchTimeout limits any other command.
	requestTimeout = 45 * time.Second
	batchTimeout   = 3 * time.Minute
	// maxOutputBytes fits about 50,000 deployed resources.
	maxOutputBytes = 8 << 20
	maxErrorLength = 500
)

var (
	errUnexpectedOutput = errors.New("kubectl's output is incomplete or has an unexpected format")

	logLinePattern = regexp.MustCompile(`^([IWE]\d{4} |Warning: )`)
	// forbiddenPattern matches a denial by the API server, as opposed to a proxy, and captures "RESOURCE[.GROUP]".
	forbiddenPattern = regexp.MustCompile(`^Error from server \(Forbidden\): (\S+) (?:"[^"]*" )?is forbidden`)
)

// Runner runs inspections. It is implemented by Dispatcher.
type Runner interface {
	Run(context.Context, *clouddriverv1.Inspection) (*clouddriverv1.InspectionResult, error)
}

// Inspector builds kubectl commands and parses their output. It is safe for concurrent use.
type Inspector struct {
	runner Runner
}

// New returns an Inspector.
func New(runner Runner) *Inspector { return &Inspector{runner: runner} }

type command struct {
	arguments []string
	stdin     string
	timeout   time.Duration
}

// output is the result of a command that ran to its end, with any exit code.
type output struct {
	*clouddriverv1.InspectionResult
}

func (i *Inspector) run(ctx context.Context, account string, c command) (output, error) {
	result, err := i.runner.Run(ctx, &clouddriverv1.Inspection{
		Account: account,
		// For an account with "debug: true", kubectl would otherwise log every response.
		Arguments:      slices.Concat(c.arguments, []string{"--v=0"}),
		Stdin:          c.stdin,
		TimeoutMs:      uint32(c.timeout.Milliseconds()),
		MaxOutputBytes: maxOutputBytes,
	})
	if err != nil {
		return output{}, err
	}
	if result.GetProblem() != "" {
		return output{}, errors.New(result.GetProblem())
	}
	return output{result}, nil
}

// read returns the standard output of a command that must succeed.
func (i *Inspector) read(ctx context.Context, account string, c command) (string, error) {
	out, err := i.run(ctx, account, c)
	if err != nil {
		return "", err
	}
	return out.text(), out.check(func(string) bool { return false })
}

func (o output) text() string { return string(o.GetStdout()) }

// errorLines returns the errors of a failed command. It omits logs and warnings.
func (o output) errorLines() []string {
	if o.GetExitCode() == 0 {
		return nil
	}
	var lines []string
	for line := range strings.Lines(string(o.GetStderr())) {
		line = strings.TrimSpace(line)
		if line != "" && !logLinePattern.MatchString(line) {
			lines = append(lines, line)
		}
		if strings.Contains(line, "Printing more information for debugging") {
			break // The input of a failed template follows.
		}
	}
	if len(lines) == 0 || o.GetExitCode() != 1 {
		lines = append(lines, fmt.Sprintf("exit code %d", o.GetExitCode()))
	}
	return lines
}

// check returns an error unless each of the command's errors is expected.
func (o output) check(isExpected func(line string) bool) error {
	unexpected := slices.DeleteFunc(o.errorLines(), isExpected)
	if len(unexpected) == 0 {
		return nil
	}
	return fmt.Errorf("kubectl failed: %.*s", maxErrorLength, strings.ToValidUTF8(strings.Join(unexpected, " "), "?"))
}

// isForbidden reports whether the API server accepted the credentials and denied the request.
func isForbidden(line string) bool {
	return forbiddenPattern.MatchString(line) && !strings.Contains(line, `"system:anonymous"`)
}
