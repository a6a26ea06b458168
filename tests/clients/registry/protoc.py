"""Google's Protobuf compiler."""

import pathlib
import tempfile

from google.protobuf import descriptor_pb2, message_factory
from grpc_tools import protoc


def compiled(text, imports=()):
    """The descriptors of a file's imports, and last its own."""
    with tempfile.TemporaryDirectory() as home:
        for name, content in {"root.proto": text, **dict(imports)}.items():
            pathlib.Path(home, name).write_text(content)
        built_in = pathlib.Path(protoc.__file__).with_name("_proto")
        if protoc.main(["protoc", f"-I{home}", f"-I{built_in}", "--include_imports", f"-o{home}/out", "root.proto"]):
            raise AssertionError(f"protoc refuses:\n{text}")
        return descriptor_pb2.FileDescriptorSet.FromString(pathlib.Path(home, "out").read_bytes())


def message_class(descriptors, name):
    return message_factory.GetMessages(descriptors.file)[name]
