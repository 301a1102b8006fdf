// SPDX-License-Identifier: Apache-2.0

package command

import (
	"errors"
	"fmt"
	"math/big"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
)

// UsageError marks an error in the arguments or flags. The program exits with exit.Usage.
type UsageError struct{ Err error }

func (e UsageError) Error() string { return e.Err.Error() }

// ExplainFlagError replaces the message of a number's parser with a description of the values that the flag accepts.
func ExplainFlagError(err error) error {
	invalid, ok := errors.AsType[*pflag.InvalidValueError](err)
	if !ok {
		return err
	}
	kind := invalid.GetFlag().Value.Type()
	// pflag's own parsers have one message for all failures, without the error of package strconv.
	isGeneric := strings.HasPrefix(invalid.Unwrap().Error(), "must be a")
	number, isInteger := new(big.Int).SetString(invalid.GetValue(), 0)
	hasForbiddenSign := isInteger && number.Sign() < 0 && strings.HasPrefix(kind, "uint")
	var remedy string
	switch {
	case errors.Is(err, strconv.ErrRange), isGeneric && isInteger && !hasForbiddenSign && strings.Contains(kind, "int"):
		remedy = "the number is out of range"
	case !errors.Is(err, strconv.ErrSyntax) && !isGeneric:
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
