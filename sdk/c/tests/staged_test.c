// The rules of the staged pattern, against a target in memory that holds one label.
#include <weir/test.h>

struct weir_sink {
    int64_t labels_kept_s;
};

static struct target {
    int64_t hidden, visible;
    int note;
    int settles;
    bool fails_once;     // The next settle fails before it changes anything.
    bool forgets_notes;  // settle writes no note.
    bool loses_the_race; // Another committer settles just before the next count.
} target;

static const weir_transaction t1 = {.label = "t1"};
static weir_instance instance;

static int open_sink(weir_sink *sink, const weir_setup *setup, weir_profile *profile) {
    (void)setup;
    if (sink->labels_kept_s) profile->labels_kept_s = (uint32_t)sink->labels_kept_s;
    return 0;
}

static int stage(weir_sink *sink, const char *label, const weir_batch *batch) {
    (void)sink, (void)label;
    WEIR_CHECK(batch->count > 0);
    for (uint32_t i = 0; i < batch->count; i++) {
        if (weir_value(batch, i).data) {
            target.hidden++;
        } else {
            weir_reject(batch, i, "null");
        }
    }
    return 0;
}

static int settle(weir_sink *sink, const char *label, weir_outcome wanted) {
    (void)sink, (void)label;
    target.settles++;
    if (target.fails_once) {
        target.fails_once = false;
        return weir_fail(WEIR_UNAVAILABLE, "down");
    }
    if (target.note == WEIR_NO_NOTE && wanted == WEIR_COMMIT) target.visible += target.hidden;
    if (target.note == WEIR_NO_NOTE && !target.forgets_notes) target.note = (int)wanted;
    target.hidden = 0;
    return 0;
}

static int64_t staged(weir_sink *sink, const char *label) {
    if (target.loses_the_race) settle(sink, label, WEIR_COMMIT);
    return target.hidden;
}

static int outcome(weir_sink *sink, const char *label) {
    (void)sink, (void)label;
    return target.note;
}

const weir_plugin weir_export = {
    .name = "memory",
    .summary = "Counts.",
    .size = sizeof(weir_sink),
    .config = (const weir_field[]){WEIR_FIELD(labels_kept_s, "When notes expire."), {0}},
    .open = open_sink,
    .staged = {stage, staged, settle, outcome},
};

static void start(struct target state, bool notes_expire) {
    weir_close(&instance);
    target = state;
    WEIR_CHECK(weir_open(&instance, &weir_export, weir_test_setup("{\"labels_kept_s\":%d}", notes_expire ? 60 : 0)) ==
               0);
}

static int commit(const char *handle) { return weir_commit(&instance, t1, weir_text(handle)); }

#define TWO "{\"label\":\"t1\",\"count\":2}"
#define NONE "{\"label\":\"t1\",\"count\":0}"

static void the_handle_counts_all_but_the_rejected_records(void) {
    start((struct target){0}, false);
    WEIR_CHECK(instance.profile.settle_ms == 1000);
    WEIR_CHECK(weir_begin(&instance, t1) == 0);
    WEIR_CHECK(weir_invoke(&instance, "t1", WEIR_BATCH("a", NULL)) == 0 && instance.rejections.count == 1);
    WEIR_CHECK(weir_invoke(&instance, "t1", weir_test_values(NULL, 0)) == 0 && instance.rejections.count == 0);
    WEIR_CHECK(weir_invoke(&instance, "t1", WEIR_BATCH("")) == 0);
    WEIR_CHECK(weir_precommit(&instance, "t1") == 0);
    WEIR_CHECK(weir_equals(weir_contents(&instance.prepared.handle), TWO) && instance.prepared.records == 2);
}

static void a_known_label_is_a_conflict(void) {
    const struct target known[] = {{.hidden = 1}, {.note = WEIR_COMMIT}, {.note = WEIR_ABORT}};
    for (size_t i = 0; i < 3; i++) {
        start(known[i], false);
        WEIR_CHECK(weir_test_failed(weir_begin(&instance, t1), WEIR_CONFLICT, "t1"));
    }
}

static void precommit_needs_the_exact_count(void) {
    for (int held = 0; held <= 2; held += 2) {
        start((struct target){0}, false);
        WEIR_CHECK(weir_begin(&instance, t1) == 0 && weir_invoke(&instance, "t1", WEIR_BATCH("a")) == 0);
        target.hidden = held;
        WEIR_CHECK(weir_test_failed(weir_precommit(&instance, "t1"), WEIR_UNAVAILABLE, "but 1 were staged"));
    }
}

static void a_foreign_handle_changes_nothing(void) {
    start((struct target){.hidden = 2}, false);
    const char *const *handles = WEIR_LIST(
        "", "2", "2}", "{\"label\":\"t2\",\"count\":2}", "{\"label\":\"t1\",\"count\":02}",
        "{\"label\":\"t1\",\"count\":-2}", "{\"label\":\"t1\",\"count\":2.0}", "{\"label\":\"t1\",\"count\":}",
        "{\"label\":\"t1\", \"count\":2}", "{\"count\":2,\"label\":\"t1\"}", "{\"label\":\"t1\",\"count\":2",
        "{\"label\":\"t1\",\"count\":2}\n", "{\"label\":\"t1\",\"count\":18446744073709551618}");
    for (; *handles; handles++) WEIR_CHECK(weir_test_failed(commit(*handles), WEIR_REFUSED, "handle"));
    WEIR_CHECK(weir_test_failed(weir_commit(&instance, t1, (weir_bytes){TWO, sizeof TWO}), WEIR_REFUSED, "handle"));
    WEIR_CHECK(target.settles == 0 && target.hidden == 2);
}

static void the_verdict_follows_the_note(void) {
    const struct {
        struct target before;
        const char *handle;
        bool notes_expire;
        int verdict, note, visible;
    } cases[] = {
        {{.hidden = 2}, TWO, false, WEIR_COMMITTED, WEIR_COMMIT, 2},
        {{.hidden = 0}, NONE, false, WEIR_COMMITTED, WEIR_COMMIT, 0},
        {{.hidden = 0}, TWO, false, WEIR_LOST, WEIR_ABORT, 0},
        {{.hidden = 1}, TWO, false, WEIR_LOST, WEIR_ABORT, 0},
        {{.hidden = 3}, TWO, false, WEIR_LOST, WEIR_ABORT, 0},
        {{.hidden = 2, .note = WEIR_COMMIT}, TWO, false, WEIR_ALREADY_COMMITTED, WEIR_COMMIT, 0},
        {{.hidden = 2, .note = WEIR_ABORT}, TWO, false, WEIR_LOST, WEIR_ABORT, 0},
        {{.hidden = 2, .loses_the_race = true}, TWO, false, WEIR_ALREADY_COMMITTED, WEIR_COMMIT, 2},
        {{.hidden = 2, .loses_the_race = true}, TWO, true, WEIR_ALREADY_COMMITTED, WEIR_COMMIT, 2},
        {{.hidden = 0}, TWO, true, WEIR_UNKNOWN, WEIR_NO_NOTE, 0},
        {{.hidden = 0}, NONE, true, WEIR_COMMITTED, WEIR_COMMIT, 0},
        {{.hidden = 1}, TWO, true, WEIR_LOST, WEIR_ABORT, 0},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        start(cases[i].before, cases[i].notes_expire);
        WEIR_CHECK(commit(cases[i].handle) == cases[i].verdict);
        WEIR_CHECK(target.note == cases[i].note && target.visible == cases[i].visible && target.hidden == 0);
    }
}

static void a_commit_after_a_failed_settle_shows_the_records(void) {
    start((struct target){.fails_once = true}, false);
    WEIR_CHECK(weir_test_failed(weir_test_deliver(&instance, "t1", WEIR_BATCH("a", "b")), WEIR_UNAVAILABLE, "down"));
    WEIR_CHECK(target.visible == 0);
    WEIR_CHECK(commit(TWO) == WEIR_COMMITTED && target.visible == 2);
}

static void a_missing_or_invalid_note_is_a_bug(void) {
    start((struct target){.hidden = 2, .forgets_notes = true}, false);
    WEIR_CHECK(weir_test_failed(commit(TWO), WEIR_BROKEN, "no note"));
    start((struct target){.note = 7}, false);
    WEIR_CHECK(weir_test_failed(commit(TWO), WEIR_BROKEN, "no weir_outcome"));
}

static void abort_is_final_and_never_undoes_a_commit(void) {
    start((struct target){.hidden = 2}, false);
    WEIR_CHECK(weir_abort(&instance, t1) == 0 && weir_abort(&instance, t1) == 0);
    WEIR_CHECK(target.hidden == 0 && commit(TWO) == WEIR_LOST);
    start((struct target){.note = WEIR_COMMIT}, false);
    WEIR_CHECK(weir_test_failed(weir_abort(&instance, t1), WEIR_CONFLICT, "committed"));
}

int main(void) {
    the_handle_counts_all_but_the_rejected_records();
    a_known_label_is_a_conflict();
    precommit_needs_the_exact_count();
    a_foreign_handle_changes_nothing();
    the_verdict_follows_the_note();
    a_commit_after_a_failed_settle_shows_the_records();
    a_missing_or_invalid_note_is_a_bug();
    abort_is_final_and_never_undoes_a_commit();
    weir_close(&instance);
}
