package adminclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/configs"
)

// Client calls one node. It is safe for concurrent use.
type Client struct {
	debug, health   url.URL
	token, password configs.Secret
	user            string
	trustsHealth    bool // the health port may get the credentials too

	addressHint, deniedHint string // hints that are added to error messages
}

// Address is the host and port of the node's /debug routes.
func (c *Client) Address() string { return c.debug.Host }

// statusError is a response other than 200.
type statusError struct {
	Code int
	Body string

	text string
}

func (e *statusError) Error() string { return e.text }

// HasStatus reports whether err is a response with the given status code, and returns its printable text.
func HasStatus(err error, code int) (text string, ok bool) {
	e, ok := errors.AsType[*statusError](err)
	if !ok || e.Code != code {
		return "", false
	}
	return PrintableLines(strings.TrimSpace(e.Body)), true
}

// Response is the result of a request, even if its status is an error.
type Response struct {
	Header http.Header
	Body   []byte
}

// Health sends a GET request to the health port. A remote caller needs credentials there to get more than the status.
func (c *Client) Health(ctx context.Context, path string) (Response, error) {
	u := c.health
	u.Path = path
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return Response{}, err
	}
	if c.trustsHealth {
		c.authorize(req)
	}
	return c.do(req)
}

func (c *Client) authorize(req *http.Request) {
	if c.user != "" {
		req.SetBasicAuth(c.user, c.password.Reveal())
	} else if c.token != "" {
		req.Header.Set("Authorization", "Bearer "+c.token.Reveal())
	}
}

// Debug calls a route below /debug.
func (c *Client) Debug(ctx context.Context, method, path string, query url.Values, body string) (Response, error) {
	u := c.debug
	u.Path, u.RawQuery = path, query.Encode()
	req, err := http.NewRequestWithContext(ctx, method, u.String(), strings.NewReader(body))
	if err != nil {
		return Response{}, err
	}
	c.authorize(req)
	r, err := c.do(req)
	if e, ok := errors.AsType[*statusError](err); ok {
		switch e.Code {
		case http.StatusUnauthorized, http.StatusForbidden:
			e.text += "\n" + c.deniedHint
		case http.StatusNotFound:
			e.text = fmt.Sprintf("%s has no %s: set --address to the node's admin.debug_addr if it has one, or the node's version is too old for this command", u.Host, path)
		}
	}
	return r, err
}

// Limits of a request, in addition to its context's deadline.
const (
	dialTimeout = 10 * time.Second
	maxResponse = 256 << 20 // bytes
)

func (c *Client) do(req *http.Request) (Response, error) {
	// Neither a proxy from the environment nor a redirect may send the credentials to another host.
	client := http.Client{
		Transport:     &http.Transport{DisableKeepAlives: true, DialContext: (&net.Dialer{Timeout: dialTimeout}).DialContext},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	resp, err := client.Do(req)
	if err != nil {
		if e, ok := errors.AsType[*url.Error](err); ok {
			err = e.Err
		}
		if e, ok := errors.AsType[*net.OpError](err); ok && e.Op == "dial" {
			return Response{}, fmt.Errorf("cannot connect to %s: %w\n%s", req.URL.Host, e.Err, c.addressHint)
		}
		if req.Method != http.MethodGet {
			err = fmt.Errorf("%w; the node may still have run the command", err)
		}
		return Response{}, fmt.Errorf("no response from %s: %w", req.URL.Host, err)
	}
	defer resp.Body.Close()
	r := Response{Header: resp.Header}
	if r.Body, err = io.ReadAll(io.LimitReader(resp.Body, maxResponse+1)); err == nil && len(r.Body) > maxResponse {
		err = errors.New("it is too large")
	}
	if err != nil {
		return Response{}, fmt.Errorf("cannot read the response of %s: %w", req.URL.Host, err)
	}
	if resp.StatusCode != http.StatusOK {
		text := fmt.Sprintf("%s returned %d %s: %.1000s", req.URL.Host, resp.StatusCode, http.StatusText(resp.StatusCode), status.Printable(strings.TrimSpace(string(r.Body))))
		return r, &statusError{Code: resp.StatusCode, Body: string(r.Body), text: text}
	}
	return r, nil
}

// PrintableLines is like status.Printable, but for a text of several lines.
func PrintableLines(text string) string {
	lines := strings.Split(strings.ToValidUTF8(text, "\uFFFD"), "\n")
	for i, line := range lines {
		lines[i] = status.Printable(line)
	}
	return strings.Join(lines, "\n")
}

// ReadSecret reads a file that contains only a token or a password.
func ReadSecret(path string) (configs.Secret, error) {
	secret, err := configs.ReadSecretFile(path)
	if err != nil && !errors.As(err, new(*os.PathError)) {
		return "", fmt.Errorf("%s must contain one line of text: %w", path, err)
	}
	return secret, err
}
