package connect

import "context"

var LeaveDemoted = leaveDemoted

const RoleRound = roleRound

// Address parses a URL and returns how errors would name its server. It connects to nothing.
func Address(url string) (string, error) {
	t, err := parseTarget(url)
	if err != nil {
		return "", err
	}
	return t.address(), nil
}

// Explain returns the error of Open if connecting to a valid URL fails with err.
func Explain(ctx context.Context, url string, err error) error {
	t, _ := parseTarget(url)
	return t.explain(ctx, err)
}
