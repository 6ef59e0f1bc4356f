package accounts

import "github.com/fairlead/fairlead/internal/reasoncode"

// HasClusterProblem reports whether the account has a problem other than its list failures, such as rejected
// credentials.
func (a Account) HasClusterProblem() bool {
	return a.Facts.GetProblem() != "" &&
		(len(a.Facts.GetListFailures()) == 0 || !reasoncode.Code(a.Facts.GetProblemCode()).IsListFailure())
}
