"""Build protobuf message classes from a table of fields, without running protoc. No I/O.

Only the fields that are used need to be declared. Others are ignored.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from google.protobuf.descriptor_pb2 import FieldDescriptorProto as Field
from google.protobuf.descriptor_pb2 import FileDescriptorProto
from google.protobuf.descriptor_pool import DescriptorPool
from google.protobuf.message_factory import GetMessageClass

BYTES: Final = Field.TYPE_BYTES
INT64: Final = Field.TYPE_INT64
UINT64: Final = Field.TYPE_UINT64
BOOL: Final = Field.TYPE_BOOL


def message_classes(package: str, messages: Mapping[str, Mapping[str, tuple[int, Any]]]) -> list[Any]:
    """Return one class per message.

    Each field has a number and a type, which is one of this module's constants or the name of another
    message. A message field is repeated if its name ends in `s`.
    """
    file = FileDescriptorProto(name=f"{package}.proto", package=package, syntax="proto3")
    for message, fields in messages.items():
        descriptor = file.message_type.add(name=message)
        for name, (number, kind) in fields.items():
            field = descriptor.field.add(name=name, number=number, label=Field.LABEL_OPTIONAL)
            if isinstance(kind, str):
                field.type, field.type_name = Field.TYPE_MESSAGE, f".{package}.{kind}"
                field.label = Field.LABEL_REPEATED if name.endswith("s") else Field.LABEL_OPTIONAL
            else:
                field.type = kind
    pool = DescriptorPool()
    pool.Add(file)
    return [GetMessageClass(pool.FindMessageTypeByName(f"{package}.{message}")) for message in messages]
