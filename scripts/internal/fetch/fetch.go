// Package fetch reads the HTTP pages of the nodes that the rigs start.
package fetch

import (
	"context"
	"fmt"
	"io"
	"net/http"
)

// maxPage is the size limit in bytes. A longer page is an error.
const maxPage = 64 << 20

// Get returns a page and its status code.
func Get(ctx context.Context, client *http.Client, url string) (page []byte, status int, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, 0, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, 0, err
	}
	defer resp.Body.Close()
	page, err = io.ReadAll(http.MaxBytesReader(nil, resp.Body, maxPage))
	return page, resp.StatusCode, err
}

// Page is like Get, but any status other than 200 is an error.
func Page(ctx context.Context, client *http.Client, url string) ([]byte, error) {
	page, status, err := Get(ctx, client, url)
	if err == nil && status != http.StatusOK {
		return nil, fmt.Errorf("%s: %d %s", url, status, http.StatusText(status))
	}
	return page, err
}
