// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.domain;

import java.io.StringReader;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import javax.xml.stream.XMLInputFactory;
import javax.xml.stream.XMLStreamConstants;
import javax.xml.stream.XMLStreamException;
import javax.xml.stream.XMLStreamReader;

/**
 * An element of an XML document, with all that it contains. Immutable.
 *
 * @param name with its prefix, if it has one
 * @param text the characters directly inside the element, if it has no child elements
 */
record XmlElement(
    String name, Map<String, String> attributes, String text, List<XmlElement> children) {

  /** libvirt allows 200 images in a backing chain, and nests each in the one above. */
  private static final int DEEPEST = 300;

  /**
   * Parses a document. A document type is refused, so no entity is expanded and no file is fetched.
   *
   * @return the root element; empty if the text is not well-formed XML
   */
  static Optional<XmlElement> parse(String xml) {
    XMLInputFactory factory = XMLInputFactory.newDefaultFactory();
    factory.setProperty(XMLInputFactory.SUPPORT_DTD, false);
    factory.setProperty(XMLInputFactory.IS_SUPPORTING_EXTERNAL_ENTITIES, false);
    factory.setProperty(XMLInputFactory.IS_NAMESPACE_AWARE, false);
    factory.setProperty("jdk.xml.maxElementDepth", DEEPEST);
    try {
      XMLStreamReader reader = factory.createXMLStreamReader(new StringReader(xml));
      reader.nextTag();
      return Optional.of(read(reader));
    } catch (XMLStreamException e) {
      return Optional.empty();
    }
  }

  private static XmlElement read(XMLStreamReader reader) throws XMLStreamException {
    String name = reader.getLocalName();
    Map<String, String> attributes = new HashMap<>();
    for (int i = 0; i < reader.getAttributeCount(); i++) {
      attributes.put(reader.getAttributeLocalName(i), reader.getAttributeValue(i));
    }
    StringBuilder text = new StringBuilder();
    List<XmlElement> children = new ArrayList<>();
    while (reader.next() != XMLStreamConstants.END_ELEMENT) {
      if (reader.isStartElement()) {
        children.add(read(reader));
      } else if (reader.isCharacters()) {
        text.append(reader.getText());
      }
    }
    return new XmlElement(name, attributes, children.isEmpty() ? text.toString() : "", children);
  }

  /** The value of an attribute; the empty string if the element does not have it. */
  String attribute(String key) {
    return attributes.getOrDefault(key, "");
  }

  /** All elements at a path of names below this one, in the order of the document. */
  Stream<XmlElement> all(String... path) {
    Stream<XmlElement> found = Stream.of(this);
    for (String step : path) {
      found = found.flatMap(parent -> parent.children.stream()).filter(it -> it.name.equals(step));
    }
    return found;
  }

  /** The first element at a path of names below this one. */
  Optional<XmlElement> first(String... path) {
    return all(path).findFirst();
  }

  /** Whether there is an element at a path of names below this one. */
  boolean has(String... path) {
    return first(path).isPresent();
  }

  /** The text of the first element at a path of names; the empty string if there is none. */
  String textOf(String... path) {
    return first(path).map(XmlElement::text).orElse("");
  }

  /** This element and all elements inside it, at any depth. */
  Stream<XmlElement> withDescendants() {
    List<XmlElement> found = new ArrayList<>(List.of(this));
    for (int i = 0; i < found.size(); i++) {
      found.addAll(found.get(i).children);
    }
    return found.stream();
  }
}
