// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/portal/payer"
)

// maxJSONBodyBytes is the maximum size in bytes of a response body with --json, which keeps the whole body in memory.
const maxJSONBodyBytes = 16 << 20

type callOptions struct {
	portal, key, method, data, output string
	headers                           []string
	includeHeaders                    bool
	maxPrice                          uint64
}

func callCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use: "call DEVICE/PATH", Short: "buy an HTTP call from a device, like curl", Args: cobra.ExactArgs(1),
		Long: `Calls a device that runs "portal device --upstream", pays through a channel, and prints the response.
Opens and refills the channel by itself, within the limits of "portal spending limit". DEVICE/.edgebft/terms lists
the prices.

Exits with code 1 for a status of 400 or more, which costs nothing, or for a redirect with --output, and with 4 at a
spending limit. To repeat an interrupted call without paying twice, give both attempts the same header
"Idempotency-Key". See docs/marketplace/paid-calls.md.`,
		Example: `  edgebft portal call 00112233445566778899aabbccddeeff/forecast --key shop/keys/bob.key
  edgebft portal call 00112233445566778899aabbccddeeff/label -d @cow.jpg -H 'Content-Type: image/jpeg'`,
	}
	var o callOptions
	f := cmd.Flags()
	addPortalFlags(f, &o.portal)
	f.StringVar(&o.key, "key", defaultKeyFile, "private key file of your account")
	f.StringVarP(&o.method, "request", "X", "", "HTTP method, instead of GET or, with --data, POST")
	f.StringArrayVarP(&o.headers, "header", "H", nil, "request header as 'NAME: VALUE'")
	f.StringVarP(&o.data, "data", "d", "", "request body; @FILE reads a file unchanged, and @- the standard input")
	f.StringVarP(&o.output, "output", "o", "", "file for the body of a successful response")
	f.Uint64Var(&o.maxPrice, "max-price", 0, "highest price of this call, below the limit per call; 0 accepts only a free call")
	f.BoolVarP(&o.includeHeaders, "include", "i", false, "also print the status and the response headers")
	return withInterruptibleAction(cmd, func(ctx context.Context, args []string) error {
		request, err := o.buildRequest(ctx, cmd, args[0])
		if err != nil {
			return command.UsageError{Err: err}
		}
		switch err := o.call(c, request); {
		case err != nil && ctx.Err() != nil:
			return exit.Errorf(exit.Interrupted, "interrupted: %v", err)
		case errors.Is(err, payer.ErrLimit):
			return exit.Wrap(exit.Liveness, err)
		default:
			return err
		}
	})
}

func (o *callOptions) buildRequest(ctx context.Context, cmd *cobra.Command, target string) (*http.Request, error) {
	var body io.Reader
	switch file, isFile := strings.CutPrefix(o.data, "@"); {
	case o.data == "@-":
		body = cmd.InOrStdin()
	case isFile:
		f, err := os.Open(file) // the HTTP transport closes the file
		if err != nil {
			return nil, err
		}
		body = f
	case cmd.Flags().Changed("data"):
		body = strings.NewReader(o.data)
	}
	if o.method == "" && body != nil {
		o.method = http.MethodPost
	}
	if first, _, _ := strings.Cut(target, "/"); !strings.HasSuffix(first, ":") {
		target = "edgebft://" + target
	}
	r, err := http.NewRequestWithContext(ctx, strings.ToUpper(o.method), strings.ReplaceAll(target, " ", "%20"), body)
	if err != nil {
		return nil, err
	}
	for _, header := range o.headers {
		name, value, ok := strings.Cut(header, ":")
		if !ok {
			return nil, fmt.Errorf("--header %q lacks a colon; expected 'NAME: VALUE'", header)
		}
		r.Header.Add(name, strings.TrimSpace(value))
	}
	if cmd.Flags().Changed("max-price") {
		r.Header.Add(payer.MaxPriceHeader, fmt.Sprint(o.maxPrice))
	}
	if body != nil && r.Header["Content-Type"] == nil {
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded") // as curl does
	}
	return r, nil
}

func (o *callOptions) call(c *command.Env, request *http.Request) (err error) {
	t, err := payer.Open(o.portal, o.key)
	if err != nil {
		return err
	}
	defer t.CloseIdleConnections()
	if err := o.checkOutput(); err != nil { // fail before the call is paid for
		return command.UsageError{Err: err}
	}
	response, err := t.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	h := response.Header
	if h.Get(payer.RefusalHeader) != "" {
		problem := struct{ Detail string }{h.Get(payer.RefusalHeader)}
		_ = json.NewDecoder(response.Body).Decode(&problem) // if decoding fails, the status is enough
		quoted := fmt.Sprintf("%.500q", problem.Detail)
		detail := strings.ReplaceAll(quoted[1:len(quoted)-1], `\"`, `"`)
		return fmt.Errorf("status %d: %s%s", response.StatusCode, detail, chargedFailureNote(h))
	}
	if err := o.print(c, response); err != nil {
		return fmt.Errorf(`the response is incomplete; "portal spending list" shows whether it was charged: %w`, err)
	}
	if response.StatusCode >= http.StatusBadRequest {
		return fmt.Errorf("the service responded with status %d%s",
			response.StatusCode, cmp.Or(chargedFailureNote(h), "; nothing was charged"))
	}
	if to := h.Get("Location"); response.StatusCode >= http.StatusMultipleChoices && to != "" {
		printChannelNote(c, "Status %d redirects to %.500q.", response.StatusCode, to)
	}
	if o.writesFile() && response.StatusCode >= http.StatusMultipleChoices && response.StatusCode != http.StatusNotModified {
		return fmt.Errorf("%s was not written, because the service responded with status %d%s",
			o.output, response.StatusCode, cmp.Or(chargedFailureNote(h), "; nothing was charged"))
	}
	return nil
}

// chargedFailureNote returns a note if the caller was charged for a failed call, which happens if the response was lost
// or the device is dishonest.
func chargedFailureNote(h http.Header) string {
	if price := h.Get(payer.PriceHeader); price != "0" {
		return "; the device charged " + price
	}
	return ""
}

func (o *callOptions) writesFile() bool { return o.output != "" && o.output != "-" }

func (o *callOptions) checkOutput() error {
	output, err := os.Stat(o.output)
	// Named pipes are not checked, because opening and closing one would send EOF to its reader.
	if !o.writesFile() || err == nil && output.Mode()&os.ModeNamedPipe != 0 {
		return nil
	}
	if key, _ := os.Stat(o.key); os.SameFile(key, output) {
		return fmt.Errorf("--output: %s is your private key; name another file", o.output)
	}
	return checkWritable(o.output)
}

// checkWritable returns an error if path is not writable. It neither changes an existing file nor leaves a new one.
func checkWritable(path string) error {
	_, statErr := os.Lstat(path)
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o666)
	if err == nil {
		if err = f.Close(); statErr != nil {
			err = os.Remove(path)
		}
	}
	return err
}

func (o *callOptions) print(c *command.Env, response *http.Response) error {
	h := response.Header
	result := command.JSONFields{
		"status": response.StatusCode, "headers": h, "price": h.Get(payer.PriceHeader),
		"maker": h.Get(payer.MakerHeader), "owner": h.Get(payer.OwnerHeader), "via": h.Get(payer.ViaHeader),
	}
	if !c.JSON {
		printChannelNote(c, "Price %s, via %s. The device's owner is account %s, and its maker is account %s.",
			result["price"], result["via"], result["owner"], result["maker"])
	}
	if o.includeHeaders && !c.JSON {
		fmt.Fprintf(c.Out, "%s %d %s\r\n", response.Proto, response.StatusCode, http.StatusText(response.StatusCode))
		_ = h.Write(c.Out)
		fmt.Fprint(c.Out, "\r\n")
	}
	switch {
	case o.writesFile() && response.StatusCode < http.StatusMultipleChoices:
		f, err := os.Create(o.output)
		if err != nil {
			return err
		}
		_, err = io.Copy(f, response.Body)
		if err = errors.Join(err, f.Close()); err != nil {
			return err
		}
	case c.JSON:
		switch body, err := io.ReadAll(io.LimitReader(response.Body, maxJSONBodyBytes+1)); {
		case err != nil:
			return err
		case len(body) > maxJSONBodyBytes:
			return fmt.Errorf("--json holds at most %d bytes; add --output", maxJSONBodyBytes)
		case utf8.Valid(body):
			result["body"] = string(body)
		default:
			result["bodyBase64"] = body
		}
	default:
		_, err := io.Copy(c.Out, response.Body)
		return err
	}
	return c.PrintResult(result, "")
}
