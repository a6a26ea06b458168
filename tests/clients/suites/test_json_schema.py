"""The required cases of the JSON Schema Test Suite."""

import json

from strandline.v1 import schema_pb2

from registry.case import WAIT_S, RegistryCase
from suites.program import installed

DRAFTS = {
    "draft4": "http://json-schema.org/draft-04/schema#",
    "draft6": "http://json-schema.org/draft-06/schema#",
    "draft7": "http://json-schema.org/draft-07/schema#",
    "draft2019-09": "https://json-schema.org/draft/2019-09/schema",
    "draft2020-12": "https://json-schema.org/draft/2020-12/schema",
}
# Only a name: these documents become references.
REMOTE = "http://localhost:1234/"


class JsonSchemaSuite(RegistryCase):
    def test_json_schema(self):
        suite, count = installed("json-schema/json"), 0
        for draft, url in DRAFTS.items():
            remotes = list(self.import_remotes(suite / "remotes", draft))
            for file in sorted((suite / "tests" / draft).glob("*.json")):
                for group in json.loads(file.read_text()):
                    with self.subTest(draft=draft, file=file.name, group=group["description"]):
                        text = in_draft(group["schema"], url)
                        id = self.add("JSON", text, references=remotes if REMOTE in text else [])["id"]
                        self.assertEqual([case for case in group["tests"] if case["valid"] != self.fits(id, case["data"])], [])
                        count += len(group["tests"])
        self.assertEqual(count, 4_836)

    def fits(self, id, value):
        """Writing validates a value, and reading does not."""
        request = schema_pb2.EncodeValuesRequest(id=id, values=[json.dumps(value).encode()])
        return not self.stub.EncodeValues(request, timeout=WAIT_S).error

    def import_remotes(self, directory, draft):
        """They name each other, so only an import takes them one by one."""
        for file in sorted(directory.rglob("*.json")):
            id = 100_000 * next(self.numbers)
            self.rest("PUT", f"mode/remote-{id}", mode="IMPORT")
            self.add("JSON", in_draft(json.loads(file.read_text()), DRAFTS[draft]), f"remote-{id}", id=id)
            yield {"name": f"{REMOTE}{file.relative_to(directory)}", "subject": f"remote-{id}", "version": 1}


def in_draft(schema, url):
    return json.dumps({"$schema": url, **schema} if isinstance(schema, dict) else schema)
