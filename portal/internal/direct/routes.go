// SPDX-License-Identifier: Apache-2.0

package direct

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/edgebft/edgebft/internal/base/httpserver"
)

const (
	maxRoutes         = 64
	maxRoutePathBytes = 200
)

// Route sets the price of a path and of everything below it.
type Route struct {
	// Method is empty for all methods. GET includes HEAD.
	Method string `json:"method,omitempty"`
	Path   string `json:"path"`
	Price  uint64 `json:"price,string"`
	// Owner restricts the route to the device's owner, who pays nothing.
	Owner bool `json:"owner,omitempty"`
}

// Routes is a price list.
type Routes []Route

// ParseRoutes reads a comma-separated list of "[METHOD ]PATH=PRICE", where PRICE is a number, "free" or "owner".
func ParseRoutes(list string) (routes Routes, err error) {
	for text := range strings.SplitSeq(list, ",") {
		r, err := parseRoute(strings.TrimSpace(text))
		if err != nil {
			return nil, fmt.Errorf("route %q: %w", text, err)
		}
		if slices.ContainsFunc(routes, func(x Route) bool { return x.Method == r.Method && foldPath(x.Path) == foldPath(r.Path) }) {
			return nil, fmt.Errorf("route %q: the path already has a price", text)
		}
		if routes = append(routes, r); len(routes) > maxRoutes {
			return nil, fmt.Errorf("a device has at most %d routes; a route also covers the paths below it", maxRoutes)
		}
	}
	return routes, nil
}

func parseRoute(text string) (r Route, err error) {
	target, price, _ := strings.Cut(text, "=")
	if method, path, ok := strings.Cut(target, " "); ok && !strings.HasPrefix(method, "/") {
		if r.Method, target = strings.ToUpper(method), path; !slices.Contains(allowedMethods, r.Method) {
			return r, fmt.Errorf("the method must be one of %s", strings.Join(allowedMethods, ", "))
		}
	}
	if found := placeholderPattern.FindString(target); found != "" {
		found = strings.TrimSuffix(found, "/")
		c := found[len(found)-1]
		return r, fmt.Errorf("a route has no placeholder, wildcard or query; it covers its path and everything below it, "+
			"so end it before that segment, or list each path; for a literal %q, write %%%02X", c, c)
	}
	if r.Path, err = url.PathUnescape(strings.TrimSpace(target)); err != nil {
		return r, err
	}
	if !isUnambiguousPath(r.Path) || len(r.Path) > maxRoutePathBytes || strings.HasPrefix(r.Path+"/", ReservedPath) {
		return r, fmt.Errorf("expected a path such as /forecast, of at most %d bytes and outside %s",
			maxRoutePathBytes, ReservedPath)
	}
	r.Path, price = "/"+strings.Trim(r.Path, "/"), strings.TrimSpace(price)
	if r.Owner = price == "owner"; !r.Owner && price != "free" {
		if r.Price, err = strconv.ParseUint(price, 10, 62); err != nil {
			return r, errors.New(`expected PATH=PRICE, where PRICE is a whole number of tokens, "free" or "owner"`)
		}
	}
	return r, nil
}

// placeholderPattern matches the patterns of common routers, such as :id, <id>, [id], {id}, $id, (.+) and MQTT's +.
// Read literally, such a route would match no request, and a shorter route would apply instead.
var placeholderPattern = regexp.MustCompile(`[*?#{}<>\[\]$^|]|[^[:alnum:]]:|/\(|/\+(/|$)`)

var allowedMethods = []string{
	http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete,
	http.MethodOptions,
}

// ambiguousPathPattern matches the constructs that some servers resolve to a different path: dot segments, empty
// segments, backslashes, path parameters, and a second layer of percent-encoding.
var ambiguousPathPattern = regexp.MustCompile(`/[. ]+(/|$)|//|[\\;?#]|%[[:xdigit:]]{2}`)

func isUnambiguousPath(path string) bool {
	return strings.HasPrefix(path, "/") && utf8.ValidString(path) && !strings.ContainsFunc(path, unicode.IsControl) &&
		!ambiguousPathPattern.MatchString(path)
}

// foldPath normalises a path. Two paths have the same result if a case-insensitive server or file system would treat
// them as equal, or one that ignores how accents are composed.
func foldPath(path string) string {
	path = strings.Map(func(r rune) rune { return unicode.ToLower(unicode.ToUpper(r)) }, norm.NFD.String(path))
	if !strings.ContainsAny(path, ". ") { // avoid allocating, because each request folds the paths of all routes
		return path
	}
	segments := strings.Split(path, "/")
	for i, s := range segments {
		segments[i] = strings.TrimRight(s, ". ")
	}
	return strings.Join(segments, "/")
}

func routeCoversPath(route, path string) bool {
	rest, ok := strings.CutPrefix(path, route)
	return ok && (route == "/" || rest == "" || rest[0] == '/')
}

// Match returns the route that applies to a request, or a Problem. The route with the longest matching path wins. If
// the request differs from that route in its method or in the spelling of the path, Match rejects the request. It does
// not fall back to a shorter route, because the HTTP service behind the device (the upstream) may ignore the
// difference.
func (routes Routes) Match(method string, u *url.URL) (match Route, err error) {
	if !isUnambiguousPath(u.Path) || strings.Contains(strings.ToLower(u.RawPath), "%2f") {
		return match, httpserver.BadRequest.With("the path %.200q could leave its route or the upstream; "+
			"remove dot segments, doubled or encoded slashes, backslashes and semicolons", u.EscapedPath())
	}
	longest, folded := "", foldPath(u.Path)
	for _, r := range routes {
		if p := foldPath(r.Path); routeCoversPath(p, folded) && len(p) > len(foldPath(longest)) {
			longest = r.Path
		}
	}
	for _, r := range routes {
		applies := r.Method == method || r.Method == "" || r.Method == http.MethodGet && method == http.MethodHead
		if r.Path == longest && applies && len(r.Method) >= len(match.Method) {
			match = r
		}
	}
	if match.Path == "" || !routeCoversPath(longest, u.Path) || !slices.Contains(allowedMethods, method) ||
		strings.HasPrefix(u.Path, ReservedPath) {
		return Route{}, NoRoute.With("the device does not offer %.20s %.200q; %s lists its routes", method, u.Path, TermsPath)
	}
	return match, nil
}
