"""A job that one minified build has started is finished by the next."""
import re

from .case import Deployment

# The most used variables get the shortest names, so these take the names of others.
UNRELATED = "".join(f"const v{n} = Math.random(); globalThis.f{n} = () => [{f'v{n},' * 99}];\n"
                    for n in range(5))


class Esbuild(Deployment):
    def deploy(self, phase: str) -> None:
        self.assert_exits(self.start("esbuild", "shop.mjs", "--bundle", "--minify", "--format=esm",
                                     "--platform=node", "--outfile=out.mjs", "--log-level=error"))
        self.assert_exits(self.start("node", "out.mjs", phase))

    def test_saved_errors_keep_their_classes(self) -> None:
        self.deploy("before")
        source = self.folder / "shop.mjs"
        source.write_text(UNRELATED + source.read_text())
        self.deploy("after")
        first, second = re.findall("class (.*)", self.output)
        self.assertNotEqual(first, second)
        self.assertEqual(self.output, f"class {first}\npaid\nclass {second}\nsent to ada\n")
