// SPDX-License-Identifier: Apache-2.0

package command

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
)

// UsageError marks an error in the arguments or flags. The program exits with exit.Usage.
type UsageError struct{ Err error }

func (e UsageError) Error() string { return e.Err.Error() }

// ExplainFlagError replaces the message of Go's number parsers with a description of the values that the flag accepts.
func ExplainFlagError(err error) error {
	invalid, ok := errors.AsType[*pflag.InvalidValueError](err)
	if !ok {
		return err
	}
	var remedy string
	switch kind := invalid.GetFlag().Value.Type(); {
	case errors.Is(err, strconv.ErrRange):
		remedy = "the number is out of range"
	case !errors.Is(err, strconv.ErrSyntax):
		return err
	case strings.HasPrefix(kind, "uint"):
		remedy = "write a whole number without a sign or unit"
	case strings.HasPrefix(kind, "int"):
		remedy = "write a whole number without a unit"
	case strings.HasPrefix(kind, "float"):
		remedy = "write a number without a unit, such as 1.5"
	default:
		return err
	}
	return fmt.Errorf(`invalid argument %q for "--%s" flag: %s`, invalid.GetValue(), invalid.GetFlag().Name, remedy)
}
