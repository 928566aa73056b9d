"""Source and binaries written for the released library work with today's."""
import re
import shutil

from support import HERE, ROOT, Case, build_unoptimised, output_of

LIBRARIES = ["bruit-sim", "bruit-uv", "bruit-openssl", "bruit"]
# docs/internals/decisions/0011-growing-abi.md says why these cannot grow.
FROZEN = set("addr aggregate_item bytes cidr cipher coordinate counter heartbeat_config join_result join_target "
             "keys_answer module owner_site sim_link sim_set sim_step sim_story sources store_op tag_filter "
             "thread_tls tls_pem tls_provider topic_reader uv_join_result wire_exchange".split())
# These are passed in arrays. Each has its number of fields.
WITHOUT_WRAPPER = {"service_pair": 2, "service_address": 3, "check": 8, "seed": 2, "owner_tag": 2}
# The caller states the size in the struct, from its first release on.
SELF_SIZED = {"hooks"}
STRUCT = re.compile(r"^struct bruit_(\w+) \{(.*?)^\};", re.S | re.M)
INCLUDES = "".join(f"#include <{name}.h>\n" for name in "bruit/bruit bruit/sim bruit/uv bruit/thread stdio".split())


def declarations(tree):
    text = "".join(path.read_text() for path in sorted((tree / "include/bruit").glob("*.h")))
    return re.sub(r"/\*.*?\*/", "", text, flags=re.S)


def fields_of(body):
    body = re.sub(r"struct \{([^}]*)\} (\w+);", lambda inner: re.sub(r"(\w+);", inner[2] + r".\1;", inner[1]), body)
    return [re.search(r"(?<=\(\*)\w+|[\w.]+(?=\[|$)", field)[0] for field in body.split(";")[:-1]]


class Interface(Case):
    def evaluate(self, tree, expressions):
        """The values of C expressions with the headers of `tree`."""
        lines = "".join(f'printf("%.0Lf\\n", (long double)({text}));\n' for text in expressions)
        (self.scratch / "values.c").write_text(f"{INCLUDES}int main(void) {{\n{lines}}}\n")
        output_of("cc", "-I", tree / "include", self.scratch / "values.c", "-o", self.scratch / "values")
        return dict(zip(expressions, map(int, output_of(self.scratch / "values").split()), strict=True))

    def assert_unchanged(self, expressions):
        old, new = self.evaluate(self.release.tree, expressions), self.evaluate(ROOT, expressions)
        self.assertEqual({text: (old[text], new[text]) for text in old if old[text] != new[text]}, {})

    def test_symbols_are_exported_with_their_version(self):
        exported = {f"lib{name} {line.split()[-1]}" for name in LIBRARIES
                    for line in output_of("nm", "-D", "--defined-only", self.build / f"lib{name}.so.0").splitlines()}
        lines = (self.record / "symbols.txt").read_text().splitlines()
        # <bruit/version.h> tells programs to call the `_sized` function where there is one, and its macros do so.
        released = {line + "@@BRUIT_0" for line in lines if line + "_sized" not in lines}
        self.assertEqual(released - exported, set())

    def test_functions_keep_their_types(self):
        prototypes = "\n".join(re.findall(r"^(?:BRUIT_API|typedef) [^;]*;", declarations(self.release.tree), re.M))
        (self.scratch / "types.c").write_text(INCLUDES + re.sub(r"(bruit_\w+)\(", r"(\1)(", prototypes))
        output_of("cc", "-Werror", "-fsyntax-only", "-I", ROOT / "include", self.scratch / "types.c")

    def test_constants_keep_their_values(self):
        (self.scratch / "all.c").write_text(INCLUDES)
        expanded = output_of("cc", "-E", "-I", self.release.tree / "include", self.scratch / "all.c")
        names = set(re.findall(r"\bBRUIT_\w+", expanded))
        names |= set(re.findall(r"#define (BRUIT_\w+) [\s\\]*[\d(UB]", declarations(self.release.tree)))
        self.assertGreater(len(names), 200)
        self.assert_unchanged(sorted(names - {"BRUIT_DROP_COUNT", "BRUIT_SIM_LOST_COUNT", "BRUIT_VERSION_NUMBER"}))

    def test_frozen_structs_keep_their_sizes(self):
        released = FROZEN & {name for name, _ in STRUCT.findall(declarations(self.release.tree))}
        self.assert_unchanged([f"sizeof(struct bruit_{name})" for name in sorted(released)])

    def test_fields_keep_their_places(self):
        expressions = []
        for name, body in STRUCT.findall(declarations(self.release.tree)):
            shift = ""
            for field in fields_of(body):
                expressions.append(f"offsetof(struct bruit_{name}, {field}){shift}")
                if (name, field) == ("sim_config", "engine"):
                    shift = " - sizeof(struct bruit_config)"
                else:
                    expressions.append(f"sizeof ((struct bruit_{name} *)0)->{field}")
        self.assert_unchanged(expressions)

    def test_new_fields_of_inputs_avoid_the_released_padding(self):
        today = dict(STRUCT.findall(declarations(ROOT)))
        limits = {}
        for name, body in STRUCT.findall(declarations(self.release.tree)):
            shift = " - sizeof(struct bruit_config)" if name == "sim_config" else ""
            if "struct_size" in body or name in FROZEN or name == "event":
                for field in set(fields_of(today[name])) - set(fields_of(body)):
                    limits[f"offsetof(struct bruit_{name}, {field}){shift}"] = f"sizeof(struct bruit_{name}){shift}"
        offsets, sizes = self.evaluate(ROOT, limits), self.evaluate(self.release.tree, limits.values())
        self.assertEqual([offset for offset, size in limits.items() if offsets[offset] < sizes[size]], [])


class Wrappers(Case):
    def test_every_function_with_a_growing_struct_has_a_wrapper(self):
        text = declarations(ROOT)
        growing = {name for name, _ in STRUCT.findall(text)} - FROZEN - SELF_SIZED - set(WITHOUT_WRAPPER)
        wrapped = re.findall(r"#define (bruit_\w+)", (ROOT / "src/abi/br_native.h").read_text())
        for function, parameters in re.findall(r"^BRUIT_API [^;(]*?(bruit_\w+)\(([^;]*);", text, re.M):
            # The functions that read these, and the two that adapt a profile, use only released fields.
            parameters = re.sub(r"const struct bruit_(event|instance|member|sync|trace_record) ", "", parameters)
            parameters = re.sub(r"struct bruit_(topic|direct)_message \*\*", "", parameters)  # the library allocates
            if function.endswith(("_sized", "config_memberlist", "config_standard_modules")):
                continue
            if growing & set(re.findall(r"struct bruit_(\w+)", parameters)):
                self.assertIn(function, wrapped)

    def test_structs_without_a_wrapper_have_not_grown(self):
        today = dict(STRUCT.findall(declarations(ROOT)))
        self.assertEqual({name: len(re.findall("[,;]", today[name])) for name in WITHOUT_WRAPPER}, WITHOUT_WRAPPER)

    def test_guarded_program_calls_every_released_wrapper(self):
        wrapped = re.findall(r"#define (bruit_\w+\()", (ROOT / "src/abi/br_native.h").read_text())
        released, program = declarations(self.release.tree), (HERE / "guarded.c").read_text()
        self.assertEqual([call for call in wrapped if call in released and call not in program], [])


def programs_of(tree):
    return [HERE / "guarded.c", *sorted(tree.glob("examples/*.c"))]


def run_programs(case, headers, libraries, sources):
    """Builds the programs with `headers` against the build under test, and runs them with `libraries`."""
    for source in sources:
        with case.subTest(program=source.name, headers=headers.name):
            program = case.scratch / source.stem
            output_of("cc", "-std=gnu11", "-Wall", "-Wextra", "-Werror", "-fstack-protector-all",
                      "-I", headers / "include", source, "-o", program,
                      "-L", case.build, *["-l" + name for name in LIBRARIES], "-luv")
            case.assertNotEqual(output_of(program, LD_LIBRARY_PATH=libraries), "")


class Programs(Case):
    def test_released_source_runs_with_todays_headers(self):
        run_programs(self, ROOT, self.build, programs_of(self.release.tree))


class Binaries(Case):
    def test_released_binaries_run_with_todays_libraries(self):
        run_programs(self, self.release.tree, self.build, programs_of(self.release.tree))


def grown(struct):
    return struct[0] if struct[1] in FROZEN else f"struct bruit_{struct[1]} {{{struct[2]}    uint64_t grown[3];\n}};"


class GrownStructs(Case):
    def test_binaries_run_with_libraries_whose_structs_have_grown(self):
        future = self.scratch / "future"
        for folder in ["cmake", "include", "src"]:
            shutil.copytree(ROOT / folder, future / folder)
        shutil.copy(ROOT / "CMakeLists.txt", future)
        for header in (future / "include/bruit").glob("*.h"):
            header.write_text(STRUCT.sub(grown, header.read_text()))
        self.assertGreater(declarations(future).count("grown[3]"), 40)
        libraries = build_unoptimised(future, *[name + "-shared" for name in LIBRARIES])
        run_programs(self, self.release.tree, libraries, programs_of(self.release.tree))
        run_programs(self, ROOT, libraries, programs_of(ROOT))
        run_programs(self, future, libraries, [HERE / "guarded.c"])
