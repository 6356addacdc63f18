package session

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/redispatterns/redispatterns/internal/format/sessionfmt"
	"github.com/redispatterns/redispatterns/session/internal/codec"
)

// A schema describes the struct of a Store: its fields, and which of them identifies the user.
type schema struct {
	fields     []codec.Field
	user       *codec.Field // the field that Options.UserField names, or nil
	guestValue string       // the text of the user field in a guest's session
}

func newSchema(t reflect.Type, userField string) (*schema, error) {
	fields, err := codec.FieldsOf(t)
	if err != nil {
		return nil, err
	}
	s := &schema{fields: fields}
	if userField == "" {
		return s, nil
	}
	s.user = s.field(userField)
	switch {
	case s.user == nil:
		return nil, fmt.Errorf("Options.UserField is %q, must be the tag of a field of %v", userField, t)
	case s.user.Format == codec.AsJSON:
		return nil, fmt.Errorf("Options.UserField is %q, must be a field without the option json", userField)
	}
	s.guestValue, _, err = s.user.Encode(reflect.New(t).Elem())
	return s, err
}

// field returns the field with the given tag, or nil.
func (s *schema) field(tag string) *codec.Field {
	for i := range s.fields {
		if s.fields[i].Name == tag {
			return &s.fields[i]
		}
	}
	return nil
}

// userIn returns the user that a text of the user field stands for, or "" for a guest.
func (s *schema) userIn(text string) string {
	if text == s.guestValue {
		return ""
	}
	return text
}

// mark returns the value of sessionfmt.FieldMark to store along with the given text of the user field.
func (s *schema) mark(text string, ownedSince int64) string {
	if s.userIn(text) == "" {
		ownedSince = sessionfmt.NotOwned
	}
	return sessionfmt.Mark{OwnedSince: ownedSince, Checksum: sessionfmt.Checksum(text), Shape: s.user.Shape, Tag: s.user.Name}.String()
}

// checkIndexed returns an error if user cannot have an index: the Store has no UserField, or user is a guest.
func (s *schema) checkIndexed(user string) error {
	switch {
	case s.user == nil:
		return errors.New("Options.UserField is not set")
	case s.userIn(user) == "":
		return errors.New("this is the value of sessions without a user")
	}
	return nil
}

// checkFieldCanHold returns an error unless the text user decodes to a value of the user field that
// encodes to the same text. An int64 can hold "42", but neither "042" nor "alice".
func (s *schema) checkFieldCanHold(user string) error {
	v, err := s.user.ValueOf(user)
	if err != nil {
		return err
	}
	if text, _, err := s.user.TextOf(v); err != nil || text != user {
		return fmt.Errorf("field %q is stored as %q", s.user.Name, text)
	}
	return nil
}
