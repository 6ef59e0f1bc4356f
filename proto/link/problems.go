package link

// These constants limit a linkv1.ProblemReport. Both sides truncate a larger report.
const (
	// MaxReportedProblems allows a problem for each of 2,000 accounts, and those of the agent itself.
	MaxReportedProblems = 2048
	// MaxProblemLength is the length of a message, in characters.
	MaxProblemLength = 500
)
