package session

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/format/sessionfmt"
)

// The rows are those of the table in owner.go.
func TestOwnerOfEachStoredForm(t *testing.T) {
	t.Parallel()
	type current struct {
		ID    int64  `redis:"user_id"`
		Email string `redis:"email"`
	}
	type oldTag struct {
		ID int64 `redis:"uid"`
	}
	type oldType struct {
		ID string `redis:"user_id"`
	}
	schemaOf := func(data any, userField string) *schema {
		s, err := newSchema(reflect.TypeOf(data), userField)
		require.NoError(t, err)
		return s
	}
	byID, byEmail, plain := schemaOf(current{}, "user_id"), schemaOf(current{}, "email"), schemaOf(current{}, "")
	byUID, byText := schemaOf(oldTag{}, "uid"), schemaOf(oldType{}, "user_id")
	const created, login, format1 = 1_000_000, 2_000_000, "1000"
	type hash = map[string]string
	guest, marked, unmarked := owner{ownedSince: created}, owner{"42", "user_id", login, true, false}, owner{"42", "user_id", created, false, false}
	underUID := owner{"42", "uid", created, false, true}

	for _, tt := range []struct {
		row    string
		reader *schema
		hash   hash
		want   owner
	}{
		{"other UserField", byID, hash{"email": "a@b", "user_id": "42", "_u": "a@b", "_o": byEmail.mark("a@b", login)}, unmarked},
		{"marked guest", byID, hash{"user_id": "0", "_o": byID.mark("0", login)}, owner{}},
		{"marked guest", byText, hash{"user_id": "0", "_o": byID.mark("0", login)}, owner{}},
		{"marked user", byID, hash{"user_id": "42", "_o": byID.mark("42", login)}, marked},
		{"marked user", plain, hash{"user_id": "42", "_o": byID.mark("42", login)}, marked},
		{"marked user", byID, hash{"user_id": "42", "_o": byText.mark("42", login)}, marked},
		{"marked user", byID, hash{"user_id": "42", "_o": byID.mark("42", 0)}, owner{"42", "user_id", created, true, false}},
		{"marked, changed", byID, hash{"uid": "42", "_o": byUID.mark("42", login)}, owner{"42", "uid", login, true, true}},
		{"marked, changed", byID, hash{"user_id": "042", "_o": byText.mark("042", login)}, owner{"042", "user_id", login, true, true}},
		{"no UserField", plain, hash{"user_id": "42", "_u": "42"}, unmarked},
		{"no UserField", plain, hash{"user_id": "43", "_u": "42"}, guest},
		{"old tag, by mark", byID, hash{"uid": "42", "_u": "41", "_o": byUID.mark("41", login)}, underUID},
		{"old tag, format 1", byID, hash{"uid": "42", "_c": format1}, underUID},
		{"old tag, by _u", byID, hash{"uid": "42", "_u": "42"}, underUID},
		{"unmarked guest", byID, hash{"user_id": "0", "_c": format1}, guest},
		{"unmarked guest", byID, hash{"user_id": "0", "_u": "42", "_o": byID.mark("42", login)}, guest},
		{"unmarked guest", byText, hash{"user_id": "0"}, guest},
		{"unmarked user", byID, hash{"user_id": "42", "_c": format1}, unmarked},
		{"unmarked user", byID, hash{"user_id": "42", "_u": "41", "_o": byID.mark("41", login)}, unmarked},
		{"unmarked user", byText, hash{"user_id": "0", "_u": "0"}, owner{"0", "user_id", created, false, false}},
		{"unmarked user", byID, hash{"user_id": "042", "_u": "042"}, owner{"042", "user_id", created, false, true}},
		{"only in index", byID, hash{"uid": "42"}, guest},
	} {
		if tt.hash["_c"] == "" {
			tt.hash["_c"] = "1000000 1800000 43200000 1000"
		}
		r := record{hash: tt.hash, Times: sessionfmt.TimesOf(tt.hash, 0)}
		r.owner = tt.reader.ownerOf(r)
		require.Equal(t, tt.want, r.owner, "%s: %v", tt.row, tt.hash)
		if tt.row == "only in index" {
			require.Equal(t, "uid", tt.reader.tagOf(r, "42"))
			require.Empty(t, tt.reader.tagOf(r, "43"))
		}
	}
}
